import { setTimeout as sleep } from 'node:timers/promises';
import { type Channel, type ChannelModel, type ConsumeMessage, connect } from 'amqplib';
import { MessageRefused } from '../../shared/index.ts'; // 'relaybox'
import { store } from './store.ts';

const report = (error: unknown) => console.error(`RabbitMQ consumer: ${error}`);

/** Moves a queue's messages into the inbox until it is closed. It reconnects by itself. */
export async function startConsumer(url: string, queue: string): Promise<{ close(): Promise<void> }> {
  const setup = (connection: ChannelModel) => consume(connection, queue);
  const recovery = { setup, maxDelay: 5_000, waitForConnect: false };
  const consumer = await connect(url, { noDelay: true, timeout: 10_000, recovery });
  consumer.on('error', report);
  consumer.on('connect-failed', report);
  return consumer;
}

async function consume(connection: ChannelModel, queue: string): Promise<void> {
  // The client recovers only from a closed connection, and the broker can also end a channel or a subscription.
  const reconnect = () => setImmediate(() => connection.close().catch(() => undefined));
  const closed = new AbortController();
  const channel = await connection.createChannel();
  channel.on('error', report);
  channel.on('close', () => {
    closed.abort();
    reconnect();
  });
  // One message at a time, so that none overtakes an earlier one of its key.
  await channel.prefetch(1);
  await channel.consume(queue, (message) => {
    if (message === null) reconnect();
    else settle(channel, message, closed.signal).catch(report);
  });
}

/** Holds the message while the database is down. If the channel closes meanwhile, the broker delivers it again. */
async function settle(channel: Channel, message: ConsumeMessage, closed: AbortSignal): Promise<void> {
  while (!closed.aborted) {
    try {
      await store(message.properties, message.content);
      return channel.ack(message);
    } catch (error) {
      report(error);
      if (error instanceof MessageRefused) return channel.reject(message, false);
      await sleep(2_000);
    }
  }
}
