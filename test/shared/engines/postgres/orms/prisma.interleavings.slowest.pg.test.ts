/** Seeded programs of good, failed, cut-off and late work on reused clients. `RELAYBOX_TEST_PROGRAMS` sets how many. */
import { setImmediate } from 'node:timers/promises';
import { PrismaPg } from '@prisma/adapter-pg';
import * as fc from 'fast-check';
import pg from 'pg';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { closeConnections, prismaOn, withTransaction } from '../../../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { generatePrisma } from '../../../../support/prisma.ts';
import { watchWarnings } from '../../../../support/warnings.ts';

const numRuns = Number(process.env['RELAYBOX_TEST_PROGRAMS'] ?? 40);
const [db, generated] = await Promise.all([createMigratedDatabase(), generatePrisma()]);
afterAll(() => closeConnections().then(() => Promise.all([db.drop(), generated.remove()])));
await db.pool.query('CREATE TABLE orders (id text PRIMARY KEY)');
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });

const create = (prisma, id: string) => prisma.orders.create({ data: { id } });
const find = (prisma, id: string) => prisma.orders.findUnique({ where: { id } });

/** Each sends `id`, which names its message. `pause` lets the other messages go on. */
const WORK = {
  write: (prisma, id) => create(prisma, id),
  raw: (prisma, id) => prisma.$executeRaw`INSERT INTO orders VALUES (${id})`,
  // Prisma joins such reads into one statement.
  reads: (prisma, id) => Promise.all([find(prisma, id), find(prisma, `${id}+`)]),
  batch: (prisma, id) => prisma.$transaction([create(prisma, id), create(prisma, `${id}+`)]),
  nested: (prisma, id, pause) =>
    prisma.$transaction(async (inner) => {
      await create(inner, id);
      await pause();
      await create(inner, `${id}+`);
    }),
  refused: (prisma, id, pause) =>
    prisma.$transaction(async (inner) => {
      await create(inner, id);
      await pause();
      await create(inner, id);
    }),
  extension: (prisma, id, pause) =>
    create(
      prisma.$extends({ query: { $allOperations: ({ args, query }) => pause().then(() => query(args)) } }),
      id,
    ),
  async builtEarly(prisma, id, pause) {
    const query = create(prisma.$parent, id);
    await pause();
    await query;
  },
};

const steps = fc.array(
  fc.record({
    work: fc.constantFrom(...Object.keys(WORK)),
    // Forgotten work starts now, and is not awaited. Late work starts after the end.
    how: fc.constantFrom('awaited', 'awaited', 'awaited', 'forgotten', 'late'),
  }),
  { minLength: 1, maxLength: 4 },
);
const messages = fc.array(
  fc.record({ steps, end: fc.constantFrom('return', 'return', 'throw', 'cut off') }),
  {
    minLength: 4,
    maxLength: 10,
  },
);
/** How many turns of the event loop each pause takes. */
const pauses = fc.array(fc.nat(30), { minLength: 8, maxLength: 8 });

/** Returns the statements that were sent in the transaction of another message than their own. */
function watchStrays(): string[] {
  const strays: string[] = [];
  const owners = new WeakMap<object, string>();
  const { query } = pg.Client.prototype;
  const spy = vi.spyOn(pg.Client.prototype, 'query').mockImplementation(function (config, ...rest) {
    const named = JSON.stringify(config.values ?? []).match(/message \d+/g) ?? [];
    if (config.text === 'SELECT $1::text AS owner') owners.set(this, named[0]);
    if (named.some((name) => name !== owners.get(this))) strays.push(`${named} in ${owners.get(this)}`);
    return query.call(this, config, ...rest);
  });
  onTestFinished(() => spy.mockRestore());
  return strays;
}

test("no statement of Prisma reaches another message's transaction", async () => {
  watchWarnings();
  const strays = watchStrays();
  const { PrismaClient } = await import(`${generated.folder}/generated/client.ts`);
  const transactionOptions = { maxWait: LONG_MS, timeout: LONG_MS };
  const newClient = vi.fn(
    (pool) => new PrismaClient({ adapter: new PrismaPg(pool), transactionOptions, errorFormat: 'minimal' }),
  );
  const counts = { messages: 0, committed: 0, late: 0 };

  async function play(program, turns: number[]): Promise<void> {
    await db.pool.query('DELETE FROM orders');
    let paused = 0;
    async function pause(): Promise<void> {
      for (let left = turns[paused++ % turns.length]; left > 0; left--) await setImmediate();
    }
    const loose: Promise<unknown>[] = [];
    const [kept, possible]: string[][] = [[], []];

    async function handle({ steps, end }): Promise<void> {
      const name = `message ${++counts.messages}`;
      const late: (() => Promise<unknown>)[] = [];
      const [written, forgotten]: string[][] = [[], []];
      async function body(tx): Promise<void> {
        await tx.query('SELECT $1::text AS owner', [name]);
        const prisma = await prismaOn(newClient, tx);
        for (const [index, { work, how }] of steps.entries()) {
          const id = `${name}/${index}`;
          const start = async () => await WORK[work](prisma, id, pause);
          await pause();
          if (how === 'late') late.push(start);
          else if (how === 'forgotten') {
            loose.push(start().catch(String));
            forgotten.push(id);
          } else await start().then(() => work !== 'reads' && written.push(id), String);
        }
      }
      const outcome = withTransaction(
        async ({ tx }) => {
          const running = body(tx);
          loose.push(running.catch(String));
          await (end === 'cut off' ? pause() : running);
          if (end !== 'return') throw new Error(end);
        },
        { settings },
      );
      const error = await outcome.then(() => undefined, String);
      // Only its own slips may fail a message.
      if (end === 'return' && forgotten.length === 0) expect(error).toBeUndefined();
      if (error === undefined) {
        counts.committed++;
        kept.push(...written);
        possible.push(...written, ...forgotten);
      }
      counts.late += late.length;
      for (const start of late)
        loose.push(expect(pause().then(start)).rejects.toThrow('The transaction has ended'));
    }

    const waiting = [...program];
    async function slot(): Promise<void> {
      while (waiting.length > 0) await handle(waiting.shift());
    }
    await Promise.all([slot(), slot(), slot()]);
    while (loose.length > 0) await Promise.all(loose.splice(0));

    const ids = (await db.pool.query('SELECT id FROM orders')).rows.map(({ id }) => id);
    expect(strays).toEqual([]);
    expect(kept.filter((id) => !ids.includes(id))).toEqual([]);
    expect(ids.filter((id) => !possible.includes(id.replace('+', '')))).toEqual([]);
  }

  await fc.assert(fc.property(messages, pauses, play), { numRuns, seed: 7, endOnFailure: true });
  expect(Math.min(counts.committed, counts.late)).toBeGreaterThan(numRuns);
  expect(newClient.mock.calls.length).toBeLessThan(counts.messages / 2);
});
