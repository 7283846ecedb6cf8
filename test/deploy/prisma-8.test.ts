/** Prisma 8 asks for ISO dates on each connection that it takes. `test/orms` has its tests on a direct connection. */
import pg from 'pg';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { closeConnections, inboxHandler, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { prisma8Library } from '../orms/libraries/prisma-8.ts';
import { recipeOf } from '../orms/library.ts';
import { settingsAt } from '../support/engine/tour.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import type { Session } from '../support/orms.ts';
import { startPlainPgBouncer } from './pgbouncer.ts';

const db = await createMigratedDatabase();
await db.pool.query('CREATE TABLE orders (id text PRIMARY KEY, pid int DEFAULT pg_backend_pid())');
const pooler = await startPlainPgBouncer(db.url, { default_pool_size: 1 });
const neighbour = await new pg.Client(pooler.url).connect();
const settings = settingsAt(pooler.url);
const onTx = await recipeOf(prisma8Library);

beforeEach(() => db.pool.query('DELETE FROM orders; DELETE FROM inbox_messages'));
afterAll(async () => {
  await Promise.all([closeConnections(), neighbour.end()]);
  await pooler.stop();
  await db.drop();
});

/** Handles the messages "a", "b" and "c" through the pooler. */
async function handle(work: (session: Session, id: string) => Promise<unknown>) {
  const messageType = 'order.placed';
  const messages = [...'abc'].map((id) => ({ messageType, id, payload: {} }));
  await withTransaction(({ inbox }) => inbox.add(messages), { settings });
  const { handled } = await inboxHandler(
    { settings, messageType, maxRetries: 0, parallelism: 1 },
    async ({ id }, { tx }) => void (await onTx(tx, (client) => work(prisma8Library.session(client), id))),
  )({});
  const { rows } = await db.pool.query(`SELECT string_agg(id, ' ' ORDER BY id) AS orders,
    count(DISTINCT pid)::int AS sessions FROM orders`);
  return { handled, ...rows[0] };
}

test("the messages share one session, and the pooler's other client keeps its style of dates", async () => {
  await neighbour.query("SET DateStyle = 'German'");
  const outcome = await handle(async ({ insert }, id) => await insert(id));
  expect(outcome).toEqual({ handled: 3, orders: 'a b c', sessions: 1 });
  expect((await neighbour.query('SHOW DateStyle')).rows).toEqual([{ DateStyle: 'German, DMY' }]);
});

test('a nested transaction undoes only its own writes, and keeps the session', async () => {
  const outcome = await handle(async ({ insert, transaction }, id) => {
    await transaction(async (inner) => await inner.insert(`${id}1`));
    const undone = transaction(async (inner) => {
      await inner.insert(`${id}2`);
      throw new Error('on purpose');
    });
    await expect(undone).rejects.toThrow('on purpose');
    await insert(`${id}3`);
  });
  expect(outcome).toEqual({ handled: 3, orders: 'a1 a3 b1 b3 c1 c3', sessions: 1 });
});

test('a forgotten await fails its message, and commits nothing of it', async () => {
  const outcome = await handle(async ({ insert }, id) => {
    await insert(id);
    if (id === 'b') insert('late').then(undefined, String);
  });
  expect(outcome).toMatchObject({ handled: 2, orders: 'a c' });
});
