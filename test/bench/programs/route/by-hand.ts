// Each stage as a careful team writes it with pg and the AWS SDK. It keeps no order, history, retries or metrics.
import { randomUUID } from 'node:crypto';
import { SendMessageBatchCommand, SendMessageCommand, SQSClient } from '@aws-sdk/client-sqs';
import type { SQSEvent } from 'aws-lambda';
import type pg from 'pg';
import { CONNECTIONS, type Numbered, statementPerMessage } from '../../contenders/effects.ts';
import { inTransaction, poolOf } from '../../everyday/by-hand.ts';
import { chunks, upTo } from '../../scenario.ts';

interface OutboxRow {
  readonly id: string;
  readonly message_type: string;
  readonly payload: string;
}

const ADD = {
  name: 'add',
  text: `INSERT INTO outbox_messages (id, destination, message_type, payload) VALUES ($1, 'orders', 'order.placed', $2)`,
};
const PUBLISH = {
  name: 'publish',
  text: `UPDATE outbox_messages SET state = 2
    WHERE n = ANY (ARRAY(SELECT n FROM outbox_messages WHERE state = 0 ORDER BY n LIMIT 100 FOR UPDATE SKIP LOCKED))
    RETURNING id, message_type, payload`,
};
const STORE = {
  name: 'store',
  text: `INSERT INTO inbox_messages (id, message_type, payload)
    SELECT * FROM json_to_recordset($1) AS given (id text, type text, payload text) ON CONFLICT DO NOTHING`,
};
const CLAIM = {
  name: 'claim',
  text: `UPDATE inbox_messages SET state = 2
    WHERE n = (SELECT n FROM inbox_messages WHERE state = 0 ORDER BY n LIMIT 1 FOR UPDATE SKIP LOCKED)
    RETURNING payload`,
};

const pool = poolOf(CONNECTIONS);
const sqs = new SQSClient({});
const queueUrl = (name: string): string => `${process.env['AWS_ENDPOINT_URL_SQS']}/000000000000/${name}`;
const attribute = (StringValue: string) => ({ DataType: 'String', StringValue });
const wokenAt = new Map<string, number>();

async function wake(queue: string, DelaySeconds: number): Promise<void> {
  await sqs.send(new SendMessageCommand({ QueueUrl: queueUrl(queue), MessageBody: '{}', DelaySeconds }));
}

async function producer(payload: Numbered): Promise<void> {
  await inTransaction(pool, async (tx) => {
    await statementPerMessage((text, values) => tx.query(text, values), [payload.n]);
    await tx.query(ADD, [randomUUID(), JSON.stringify(payload)]);
  });
  await wake('relay', 0);
}

async function send(rows: readonly OutboxRow[]): Promise<void> {
  const Entries = rows.map(({ id, message_type, payload }) => ({
    Id: id,
    MessageBody: payload,
    MessageAttributes: { 'relaybox-id': attribute(id), 'relaybox-type': attribute(message_type) },
  }));
  const { Failed = [] } = await sqs.send(
    new SendMessageBatchCommand({ QueueUrl: queueUrl('orders'), Entries }),
  );
  if (Failed.length > 0) throw new Error('SQS refused a message');
}

async function publishBatch(tx: pg.PoolClient): Promise<boolean> {
  const { rows } = await tx.query<OutboxRow>(PUBLISH);
  await Promise.all(chunks(rows, 10).map(send));
  return rows.length > 0;
}

/** Batches share a delayed wake, as in Relaybox. A wake for each batch would make this function too easy to beat. */
async function wakeHandler(type: string): Promise<void> {
  if (Date.now() - (wokenAt.get(type) ?? 0) < 800) return;
  wokenAt.set(type, Date.now());
  await wake(type, 1);
}

async function ingest({ Records }: SQSEvent): Promise<void> {
  const rows = Records.map(({ body, messageAttributes }) => ({
    id: messageAttributes['relaybox-id']?.stringValue,
    type: messageAttributes['relaybox-type']?.stringValue ?? '',
    payload: body,
  }));
  await pool.query(STORE, [JSON.stringify(rows)]);
  await Promise.all(rows.map(({ type }) => wakeHandler(type)));
}

async function handleOne(tx: pg.PoolClient): Promise<boolean> {
  const [row] = (await tx.query<{ payload: string }>(CLAIM)).rows;
  if (!row) return false;
  const { n }: Numbered = JSON.parse(row.payload);
  await statementPerMessage((text, values) => tx.query(text, values), [n]);
  return true;
}

/** Gives each step a transaction, until one finds no work. */
async function drain(step: (tx: pg.PoolClient) => Promise<boolean>): Promise<void> {
  let foundWork = true;
  while (foundWork) foundWork = await inTransaction(pool, step);
}

const stages = {
  producer,
  relay: () => drain(publishBatch),
  ingest,
  handler: () => Promise.all(upTo(CONNECTIONS).map(() => drain(handleOne))),
};

export type Stage = keyof typeof stages;

export const handler = stages[process.env['STAGE'] as Stage];
