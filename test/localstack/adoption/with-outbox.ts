/** The function of direct-call.ts, with its calls replaced. */
import pg from 'pg';
import { postgresOutbox } from '../../../shared/engines/postgres/index.ts';

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const outbox = postgresOutbox();

export async function handler(order: { orderId: string; region: string }): Promise<void> {
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    await client.query('INSERT INTO orders (id) VALUES ($1)', [order.orderId]);
    await outbox.add(client, [
      { destination: 'events', messageType: 'OrderPlaced', payload: order },
      {
        destination: 'notifications',
        messageType: 'OrderPlaced',
        payload: order,
        headers: { region: order.region },
      },
    ]);
    await client.query('COMMIT');
  } catch (error) {
    await client.query('ROLLBACK');
    throw error;
  } finally {
    client.release();
  }
  await outbox.wake();
}
