/** A service's functions, in one process that stays warm for the whole rehearsal. */
import { randomUUID } from 'node:crypto';
import {
  createIngest,
  createRelay,
  type HandlerContext,
  inboxHandler,
  sqsConsumer,
  withTransaction,
} from '../../shared/lambda/postgres/index.ts';
import { messageId, newId } from '../../shared/message/id.ts';
import type { Message } from '../../shared/message/message.ts';

/** `n` counts the orders outside the database, so no restore sets it back. */
export interface Order {
  readonly n: number;
  readonly key: string | null;
}

export type FunctionName = keyof typeof functions;

/** A lease that a restore brings back lasts about this long. */
const TIMEOUT_MS = 10_000;
const { SENDER: sender = 'nobody', NEXT: destination = '', IDS: ids } = process.env;

/** The id comes from a serial number, which is the case that the guide's `setval` is for. */
function place(order: Order): Promise<void> {
  return withTransaction(async ({ tx, outbox }) => {
    const { rows } = await tx.query('INSERT INTO effects (n, key) VALUES ($1, $2) RETURNING id', [
      order.n,
      order.key,
    ]);
    await outbox.add({
      id: messageId('order.placed', rows[0].id),
      messageType: 'order.placed',
      ...about(order),
    });
  });
}

async function handle(
  { source, id, replay, payload }: Message<Order>,
  { tx, outbox }: HandlerContext,
): Promise<void> {
  await tx.query('INSERT INTO effects (n, key) VALUES ($1, $2)', [payload.n, payload.key]);
  if (!destination) return;
  await outbox.add({
    id: ids === 'default' ? newId() : messageId('billing/invoice.created', source, id, replay ?? 0),
    messageType: 'invoice.created',
    ...about(payload),
  });
}

function about(order: Order) {
  return { destination, payload: order, ...(order.key && { partitionKey: order.key }) };
}

const functions = {
  place,
  relay: createRelay(),
  ingest: createIngest({ source: sender }),
  handler: inboxHandler<Order>({ messageType: destination ? 'order.placed' : 'invoice.created' }, handle),
  consumer: sqsConsumer<Order>({ consumer: 'effects', source: sender }, handle),
};

process.on('message', async ({ call, name, event }: { call: string; name: FunctionName; event: never }) => {
  const end = Date.now() + TIMEOUT_MS;
  const context = { awsRequestId: randomUUID(), getRemainingTimeInMillis: () => end - Date.now() };
  try {
    process.send?.({ call, result: await functions[name](event, context) });
  } catch (error) {
    process.send?.({ call, error: String(error) });
  }
});
process.on('disconnect', () => process.exit());
process.send?.({});
