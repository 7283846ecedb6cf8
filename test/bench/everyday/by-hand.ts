// What a team writes without a library. Its sweeper, for a send that fails, is left out, as Relaybox's sweeps are.
import { randomUUID } from 'node:crypto';
import { SendMessageCommand, SQSClient } from '@aws-sdk/client-sqs';
import pg from 'pg';
import type { Invoke, Order, Shop } from './shop.ts';

export const TABLES_BY_HAND = `
  CREATE TABLE plain_outbox (id uuid PRIMARY KEY, body text NOT NULL);
  CREATE TABLE plain_inbox (id uuid PRIMARY KEY)`;

/** Commits the message with the order, sends it at once, and then deletes it. */
export function producerByHand(shop: Shop): Invoke {
  const pool = poolOf(1);
  const sqs = new SQSClient({});
  const QueueUrl = `${process.env['AWS_ENDPOINT_URL_SQS']}/000000000000/consumer`;
  return async (event) => {
    const [id, order] = [randomUUID(), event as Order];
    const MessageBody = JSON.stringify({ id, ...order });
    await inTransaction(pool, async (tx) => {
      await shop.placeOrder(tx, order);
      await tx.query('INSERT INTO plain_outbox VALUES ($1, $2)', [id, MessageBody]);
      shop.committing(order);
    });
    await sqs.send(new SendMessageCommand({ QueueUrl, MessageBody }));
    await pool.query('DELETE FROM plain_outbox WHERE id = $1', [id]);
  };
}

/** Handles four records at a time. A primary key drops duplicates. */
export function consumerByHand(shop: Shop): Invoke {
  const pool = poolOf(4);
  const handle = ({ body }: { body: string }) =>
    inTransaction(pool, async (tx) => {
      const { id, payload } = JSON.parse(body);
      const { rowCount } = await tx.query('INSERT INTO plain_inbox VALUES ($1) ON CONFLICT DO NOTHING', [id]);
      if (rowCount) await shop.handle(tx, payload);
    });
  return (event) => Promise.all((event as { Records: { body: string }[] }).Records.map(handle));
}

export function poolOf(max: number): pg.Pool {
  return new pg.Pool({ connectionString: process.env['RELAYBOX_DATABASE_URL'], max, idleTimeoutMillis: 0 });
}

export async function inTransaction<Result>(
  pool: pg.Pool,
  work: (tx: pg.PoolClient) => Promise<Result>,
): Promise<Result> {
  const tx = await pool.connect();
  await tx.query('BEGIN');
  const result = await work(tx);
  await tx.query('COMMIT');
  tx.release();
  return result;
}
