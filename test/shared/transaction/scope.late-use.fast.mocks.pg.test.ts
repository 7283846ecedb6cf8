import middy from '@middy/core';
import knex from 'knex';
import { Kysely, PostgresDialect, sql } from 'kysely';
import Cursor from 'pg-cursor';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type * as Lambda from '../../../shared/lambda/postgres/index.ts';
import { lambdaContext, sqsEvent } from '../../../shared/testing/events.ts';
import { stopClock } from '../../support/clock.ts';
import { databaseForCopies } from '../../support/copies.ts';
import { LONG_MS } from '../../support/patience.ts';
import { watchWarnings } from '../../support/warnings.ts';

type Tools = Pick<Lambda.HandlerContext, 'tx' | 'outbox'> & {
  inbox: Lambda.BoundInbox;
  signal?: AbortSignal;
};
type Work = (tools: Tools) => unknown;

const db = await databaseForCopies();
vi.stubEnv('RELAYBOX_INBOX_SOURCE', 'test');
await db.pool.query('CREATE TABLE orders (id text)');
afterAll(() => db.drop());

let lambda: typeof Lambda;
let warnings: () => string[];
// A process warns once, so each test gets a new copy.
beforeEach(async () => {
  vi.resetModules();
  lambda = await import('../../../shared/lambda/postgres/index.ts');
  warnings = watchWarnings();
});
afterEach(() => lambda.closeConnections());

const context = () => lambdaContext({ timeoutSeconds: LONG_MS / 1000 });

/** Each rejects unless it has committed. */
const places: Record<string, (work: Work) => Promise<unknown>> = {
  withTransaction: (work) => lambda.withTransaction(work, { context: context() }),
  'transactional()': (work) =>
    middy()
      .use(lambda.transactional())
      .handler(async (_, { relaybox }) => work(relaybox))({}, context()),
  async 'a handler'(work) {
    const consumer = lambda.sqsConsumer({}, (_, tools) => work(tools));
    const { batchItemFailures } = await consumer(sqsEvent({ payload: {} }), context());
    if (batchItemFailures.length > 0) throw new Error('The message stays in its queue');
  },
};

const write = ({ tx }: Tools) => tx.query('INSERT INTO orders VALUES ($1)', ['secret']);
const uses = {
  tx: write,
  outbox: ({ outbox }: Tools) =>
    outbox.add({ destination: 'orders', messageType: 'late', payload: 'secret' }),
  inbox: ({ inbox }: Tools) => inbox.add({ source: 'shop', id: '1', messageType: 'late', payload: 'secret' }),
};
const WARNING = expect.stringMatching(
  /^(?!.*secret).*after their transaction had committed.*missing await.*of its own/,
);

describe.each(Object.entries(places))('after %s', (_, run) => {
  test.each(Object.entries(uses))('a use of %s is refused, and warns once', async (_, use) => {
    let kept: Tools;
    await run((tools) => {
      kept = tools;
    });
    await expect(use(kept)).rejects.toThrow('The transaction has ended');
    await expect(use(kept)).rejects.toThrow('The transaction has ended');
    expect(warnings()).toEqual([WARNING]);
  });

  test('a use warns even if it comes before the COMMIT has ended', async () => {
    const refusal = Promise.withResolvers<unknown>();
    await run(async (tools) => {
      await tools.tx.query('SELECT 1');
      setImmediate(() => refusal.resolve(write(tools).catch(String)));
    });
    expect(await refusal.promise).toContain('The transaction has ended');
    expect(warnings()).toEqual([WARNING]);
  });

  test('a branch that outlives a failure gets no warning', async () => {
    let kept: Tools;
    const failing = run((tools) => {
      kept = tools;
      throw new Error('Invalid order');
    });
    await expect(failing).rejects.toThrow();
    await expect(write(kept)).rejects.toThrow('The transaction has ended');
    expect(warnings()).toEqual([]);
  });

  test("an ORM's or a cursor's cleanup gets no warning", async () => {
    const opened: { destroy(): Promise<void> }[] = [];
    await run(async ({ tx }) => {
      const withKnex = knex({ client: 'pg', connectionPool: lambda.asPool(tx) });
      const withKysely = new Kysely({ dialect: new PostgresDialect({ pool: lambda.asPool(tx) }) });
      opened.push(withKnex, withKysely);
      await withKnex.transaction((trx) => trx.raw('SELECT 1'));
      await sql`SELECT 1`.execute(withKysely);
      const cursor = tx.query(new Cursor('SELECT generate_series(1, 9)'));
      await cursor.read(1);
      void cursor.close();
    });
    for (const orm of opened) await orm.destroy();
    expect(warnings()).toEqual([]);
  });
});

test('a handler that returns when it is cut off gets no warning for the work that goes on', async () => {
  const skip = stopClock();
  let kept: Tools;
  const cutOff = places['a handler']((tools) => {
    kept = tools;
    const aborted = new Promise((resolve) => tools.signal.addEventListener('abort', resolve));
    skip(LONG_MS);
    return aborted;
  });
  await expect(cutOff).rejects.toThrow('stays in its queue');
  await expect(write(kept)).rejects.toThrow('The transaction has ended');
  expect(warnings()).toEqual([]);
});
