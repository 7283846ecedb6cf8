/** Thirty orders for the README's and the start guide's service, in three partition keys. */
import { expect } from 'vitest';
import { query } from '../../local/database/database.ts';

const KEYS = ['a', 'b', 'c'];
const ordersOf = (key: string) => Array.from({ length: 10 }, (_, number) => `${key}-${number}`);

/** Adds their messages to the outbox. The relay's next run sends them. */
export async function addKeyedOrders(url: string): Promise<void> {
  await query('postgres', url, 'ALTER TABLE invoices ADD at timestamptz DEFAULT clock_timestamp()');
  for (const key of KEYS)
    for (const orderId of ordersOf(key)) {
      const message = `'orders', 'order.placed', '${JSON.stringify({ orderId })}', partition_key => '${key}'`;
      await query('postgres', url, `SELECT relaybox.relaybox_add(${message})`);
    }
}

export async function expectInvoicesInOrder(url: string, timeout: number): Promise<void> {
  const sql = "SELECT order_id FROM invoices WHERE order_id LIKE '_-_' ORDER BY left(order_id, 1), at";
  const expected = KEYS.flatMap(ordersOf).map((order_id) => ({ order_id }));
  await expect.poll(() => query('postgres', url, sql), { timeout, interval: 500 }).toEqual(expected);
}
