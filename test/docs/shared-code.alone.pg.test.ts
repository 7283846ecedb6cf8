import { afterAll, beforeEach, expect, inject, test, vi } from 'vitest';
import { messageId } from '../../shared/index.ts';
import { inboxBatchHandler, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';
import { watchWarnings } from '../support/warnings.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: `
    CREATE TABLE refunds (order_id text);
    CREATE TABLE invoices (order_id text);
    CREATE TABLE orders (id text, status text);
    INSERT INTO orders VALUES ('a'), ('c')`,
});
vi.stubEnv('RELAYBOX_DATABASE_URL', box.url);
vi.stubEnv('POWERTOOLS_METRICS_DISABLED', 'true');
beforeEach(() => box.reset());
afterAll(() => box.close().then(() => void vi.unstubAllEnvs()));

test('the shared refund commits alone from an API, and with the mark from a handler', async () => {
  const warnings = watchWarnings();
  const { api, handler } = await import(`${extract('../producing')}/refunds.ts`);
  await api({ orderId: 'from the API' }, box.context());
  await box.deliver(handler, 'order.cancelled', { orderId: 'from the handler' }, { id: 'cause' });
  const rows = await box.query(
    `SELECT order_id, xmin = (SELECT xmin FROM inbox_messages) AS with_mark FROM refunds ORDER BY 1`,
  );
  expect(rows).toEqual([
    { order_id: 'from the API', with_mark: false },
    { order_id: 'from the handler', with_mark: true },
  ]);
  expect(warnings()).toEqual([]);
});

test('a loop in a batch keeps every message that it adds, although one nested transaction rolls back', async () => {
  const handler = inboxBatchHandler<{ orderId: string }>(
    { messageType: 'order.placed' },
    async (messages, { tx, outbox }) => {
      for (const { source, id, replay, payload } of messages) {
        await tx.query('BEGIN');
        await tx.query('INSERT INTO invoices (order_id) VALUES ($1)', [payload.orderId]);
        const { rowCount } = await tx.query("UPDATE orders SET status = 'invoiced' WHERE id = $1", [
          payload.orderId,
        ]);
        await tx.query(rowCount ? 'COMMIT' : 'ROLLBACK');
        const messageType = rowCount ? 'order.invoiced' : 'order.unknown';
        const followUp = messageId(`billing/${messageType}`, source, id, replay ?? 0);
        await outbox.add({ id: followUp, destination: 'events', messageType, payload });
      }
    },
  );
  const placed = (id: string) => ({ source: 's', id, messageType: 'order.placed', payload: { orderId: id } });
  await withTransaction(({ inbox }) => inbox.add(['a', 'b', 'c'].map(placed)));
  await box.runUntilIdle({ handlers: [handler] });
  expect(await box.query('SELECT order_id FROM invoices ORDER BY 1')).toEqual([
    { order_id: 'a' },
    { order_id: 'c' },
  ]);
  expect((await box.added()).map(({ messageType }) => messageType).sort()).toEqual([
    'order.invoiced',
    'order.invoiced',
    'order.unknown',
  ]);
});
