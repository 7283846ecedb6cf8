/** Service code that must give the same result on an ORM's own pool and on its recipe. */
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, onTestFinished, vi } from 'vitest';
import { errorText } from '../../shared/core/error-text.ts';
import { withCauses } from '../../shared/core/values.ts';
import { closeConnections, inboxHandler, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import type { Session } from '../support/orms.ts';
import { type Library, recipeOf } from './library.ts';
import { OLD_THING, TABLES } from './things.ts';

/** A server of a team in India. No other zone in these tests has its offset. */
export const db = await createMigratedDatabase({ timezone: 'Asia/Kolkata' });
await db.pool.query(TABLES);
afterAll(() => closeConnections().then(db.drop));
export const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });

/** Runs `program` on fresh tables. Returns what it has read, and the rows that it has left. */
export async function observe(program: () => Promise<unknown>) {
  await db.pool.query(`DELETE FROM orders; DELETE FROM things; ${OLD_THING}`);
  const read = await program();
  const column = async (text: string) => (await db.pool.query({ text, rowMode: 'array' })).rows.flat();
  const orders = await column('SELECT id FROM orders ORDER BY id');
  return { read, orders, things: await column('SELECT things::text FROM things ORDER BY id') };
}

/** One task at a time. Like p-queue, it starts each task in the async context of the one before. */
function limiter() {
  const waiting: (() => void)[] = [];
  let busy = false;
  function next(): void {
    busy = waiting.length > 0;
    waiting.shift()?.();
  }
  return <T>(task: () => PromiseLike<T>) =>
    new Promise<T>((resolve, reject) => {
      waiting.push(() => void Promise.resolve().then(task).then(resolve, reject).finally(next));
      if (!busy) next();
    });
}

const JOBS = [...'abcdefghijkl'];
const FAILING = [...'aefl'];

/** Each job writes behind one limiter, directly and in nested transactions. Some fail after that. */
function jobs(): (session: Session, id: string) => Promise<void> {
  const limit = limiter();
  const overlap = Promise.withResolvers<void>();
  let started = 0;
  return async (session, id) => {
    await session.insert(`${id}0`);
    if (++started === 2) overlap.resolve();
    await overlap.promise;
    await limit(() => session.insert(`${id}1`));
    await limit(() => session.transaction(async (inner) => await inner.insert(`${id}2`)));
    const undone = limit(() =>
      session.transaction(async (inner) => {
        await inner.insert(`${id}3`);
        throw new Error('changed my mind');
      }),
    );
    await expect(undone).rejects.toThrow('changed my mind');
    if (FAILING.includes(id)) throw new Error('on purpose');
  };
}

async function succeeded(outcomes: Promise<unknown>[]): Promise<string[]> {
  const settled = await Promise.allSettled(outcomes);
  return JOBS.filter((_, index) => settled[index].status === 'fulfilled');
}

/** What a caller can branch on, and what an operator would read. */
function described(error: unknown): unknown {
  const causes = withCauses(error).map(({ constructor: type, code, message }) => [type.name, code, message]);
  return { causes, reason: errorText(error) };
}

const SLIPS: Record<string, (session: Session) => PromiseLike<unknown>> = {
  duplicate: (session) => session.insert('taken').then(() => session.insert('taken')),
  syntax: (session) => session.run('SELEC 1'),
  thrown: (session) => session.insert('undone').then(() => Promise.reject(new RangeError('on purpose'))),
};

/** Call it inside `describe`. Each method resolves to two observations: on `tx`, and on the ORM's own pool. */
export function comparisonOf<Db>(library: Library<Db>, page?: string) {
  let onTx: Awaited<ReturnType<typeof recipeOf<Db>>>;
  let own: () => Db;
  beforeAll(async () => {
    onTx = await recipeOf(library, page);
    const [newDb, close] = await library.open(db.url);
    own = newDb;
    return close;
  });

  const produce = <T>(work: (db: Db) => Promise<T>) =>
    withTransaction(({ tx }) => onTx(tx, work), { settings });
  const inRecipe = <T>(work: (session: Session) => Promise<T>) => produce((db) => work(library.session(db)));
  const inOwn = <T>(work: (session: Session) => Promise<T>) => library.session(own()).transaction(work);

  /** On its own pool, the ORM's transaction takes the place of Relaybox's. */
  async function both(program: (run: typeof inOwn) => Promise<unknown>) {
    return [await observe(() => program(inRecipe)), await observe(() => program(inOwn))];
  }

  function concurrently(run: typeof inOwn): Promise<string[]> {
    const job = jobs();
    return succeeded(JOBS.map((id) => run((session) => job(session, id))));
  }

  async function asMessages(): Promise<string[]> {
    const [job, messageType] = [jobs(), randomUUID()];
    const messages = JOBS.map((id) => ({ source: messageType, id, messageType, payload: {} }));
    await withTransaction(({ inbox }) => inbox.add(messages), { settings });
    await inboxHandler({ messageType, settings, maxRetries: 0 }, ({ id }, { tx }) =>
      onTx(tx, (db) => job(library.session(db), id)),
    )({});
    const processed =
      'SELECT external_message_id AS id FROM inbox_messages WHERE source = $1 AND state = 2 ORDER BY 1';
    return (await db.pool.query(processed, [messageType])).rows.map(({ id }) => id);
  }

  return {
    inRecipe,
    async values(zone: string) {
      vi.stubEnv('TZ', zone);
      onTestFinished(() => void vi.unstubAllEnvs());
      return [await observe(() => produce(library.useThings)), await observe(() => library.useThings(own()))];
    },
    messages: async () => [await observe(asMessages), await observe(() => concurrently(inOwn))],
    producers: () => both(concurrently),
    /** The slip ends the whole transaction. */
    uncaught: (slip: string) =>
      both((run) => run(async (session) => await SLIPS[slip](session)).catch(described)),
    /** The slip ends a transaction at this depth, and the code around it goes on. */
    caught: (slip: string, depth: 1 | 2) =>
      both((run) =>
        run(async (root) => {
          async function around(session: Session) {
            await session.insert('before');
            const error = await session
              .transaction(async (inner) => await SLIPS[slip](inner))
              .catch(described);
            await session.transaction(async (inner) => await inner.insert('after'));
            return error;
          }
          return await (depth === 1 ? around(root) : root.transaction(around));
        }),
      ),
  };
}

export const goodJobs = JOBS.filter((id) => !FAILING.includes(id));
