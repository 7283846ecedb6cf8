import type pg from 'pg';
import { afterAll, expect, test } from 'vitest';
import { postgresOutbox } from '../../shared/engines/postgres/index.ts';
import { createMigratedDatabase } from '../support/migrated.ts';

const outbox = postgresOutbox({ schema: 'relaybox' });

async function placeOrder(tenantPool: pg.Pool, orderId: string): Promise<void> {
  const client = await tenantPool.connect();
  try {
    await client.query('BEGIN');
    await client.query('INSERT INTO orders (id) VALUES ($1)', [orderId]);
    await outbox.add(client, { destination: 'orders', messageType: 'order.placed', payload: { orderId } });
    await client.query('COMMIT');
    client.release();
  } catch (error) {
    client.release(true); // closing the connection rolls back
    throw error;
  }
}

const createTenant = () => createMigratedDatabase({}, { schema: 'relaybox' });
const tenants = [await createTenant(), await createTenant()];
afterAll(() => Promise.all(tenants.map((tenant) => tenant.drop())));

test("concurrent orders and their messages stay in their own tenant's database", async () => {
  for (const { pool } of tenants) await pool.query('CREATE TABLE orders (id text PRIMARY KEY)');
  await Promise.all([0, 1, 2, 3, 4, 5].map((n) => placeOrder(tenants[n % 2].pool, String(n))));
  await expect(placeOrder(tenants[0].pool, '0')).rejects.toThrow('duplicate key');

  const sent =
    "SELECT string_agg(payload::json ->> 'orderId', '' ORDER BY payload) AS ids FROM relaybox.outbox_messages";
  const results = await Promise.all(tenants.map(({ pool }) => pool.query(sent)));
  expect(results.map(({ rows }) => rows[0].ids)).toEqual(['024', '135']);
});
