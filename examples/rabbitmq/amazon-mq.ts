import type { Context } from 'aws-lambda';
import { type Properties, store } from './store.ts';

interface RabbitMqEvent {
  readonly rmqMessagesByQueue: Record<string, { basicProperties: Properties; data: string | null }[]>;
}

/** The consumer as a Lambda function. If it throws, Lambda repeats the batch, and the inbox skips what it already has. */
export async function handler(event: RabbitMqEvent, context: Context): Promise<void> {
  for (const { basicProperties, data } of Object.values(event.rmqMessagesByQueue).flat()) {
    const headers = Object.entries(basicProperties.headers ?? {}).map(([name, value]) => [
      name,
      decode(value),
    ]);
    const properties = { ...basicProperties, headers: Object.fromEntries(headers) };
    // Lambda's events have at most 6 MB, so no message is too large to store.
    await store(properties, Buffer.from(data ?? '', 'base64'), { context });
  }
}

/** The event has a header's text as `{ bytes: [104, 105] }`. */
function decode(value: unknown): unknown {
  const { bytes } = Object(value);
  return Array.isArray(bytes) ? Buffer.from(bytes).toString() : value;
}
