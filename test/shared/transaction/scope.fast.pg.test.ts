import pg from 'pg';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { closeConnections, type HandlerContext } from '../../../shared/lambda/postgres/index.ts';
import { pause } from '../../support/busy-process.ts';
import { entries } from '../../support/entries.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { orms } from '../../support/orms.ts';

type Write = (tools: Pick<HandlerContext, 'tx' | 'outbox'>) => Promise<unknown>;

const db = await createMigratedDatabase();
await db.pool.query('CREATE TABLE orders (id text)');
afterAll(() => closeConnections().then(() => db.drop()));

const INSERT = "INSERT INTO orders VALUES ('a')";
const message = { destination: 'orders', messageType: 'order.placed', payload: {} };

const writes: Record<string, Write> = {
  'several queries': ({ tx }) => Promise.all([tx.query(INSERT), tx.query({ text: INSERT, name: 'insert' })]),
  'a savepoint': ({ tx }) => tx.query(`SAVEPOINT mine; ${INSERT}; RELEASE mine; ${INSERT}`),
  'a query object': ({ tx }) =>
    new Promise((resolve) => tx.query(new pg.Query(INSERT)).on('end', resolve).on('error', resolve)),
  'outbox.add': ({ outbox }) => outbox.add(message),
};
for (const { name, inside } of orms)
  if (inside) writes[name] = async ({ tx }) => (await inside(tx)).insert('a');

describe.each(entries(db.url))('a failed attempt of $name', ({ run }) => {
  /** Throws while the write is under way, and returns the rows that are left. */
  async function leftBy(write: Write, first = 'SELECT 1'): Promise<unknown[]> {
    let settled: Promise<unknown> | undefined;
    await run(async (tools) => {
      await tools.tx.query(first);
      settled = Promise.allSettled([write(tools)]);
      await pause(100);
      throw new Error('Invalid order');
    });
    expect(await settled).toHaveLength(1);
    return (await db.pool.query('SELECT id FROM orders UNION ALL SELECT message_type FROM outbox_messages'))
      .rows;
  }

  test.each(Object.entries(writes))('leaves nothing of %s', async (_, write) => {
    expect(await leftBy(write)).toEqual([]);
  });

  test('sends no more of an add that has to switch roles', async () => {
    const query = vi.spyOn(pg.Client.prototype, 'query');
    onTestFinished(() => query.mockRestore());
    expect(await leftBy(({ outbox }) => outbox.add(message), 'SET LOCAL ROLE pg_monitor')).toEqual([]);
    const texts = query.mock.calls.map(([first]) => String(Object(first).text));
    const late = texts.includes('ROLLBACK') ? texts.slice(texts.indexOf('ROLLBACK')) : [];
    expect(late.filter((text) => text.startsWith('SET LOCAL role'))).toEqual([]);
  });
});
