/** Sends text from today's producer through a relay and the local brokers, to a receiver with `raw: true`. */
import { randomUUID } from 'node:crypto';
import { afterAll, expect, test } from 'vitest';
import { startEventBridge } from '../../local/stand-ins/eventbridge.ts';
import { type LocalQueue, startSqs } from '../../local/stand-ins/sqs.ts';
import { type Message, textPayload } from '../../shared/index.ts';
import type * as Lambda from '../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { receiveRecords, subscribedTopic, useLocalCredentials } from './topics.ts';

const SPACED_JSON = '{ "total": 1.10,\n  "id": 9007199254740993 }';
const NOT_JSON = ['\uFEFF<order id="7">Grüße</order>', '7;"a b";1,10\r\n', 'order-17', ' '];
export const TEXTS = [...NOT_JSON, SPACED_JSON];

type Functions = Pick<
  typeof Lambda,
  'withTransaction' | 'createRelay' | 'createIngest' | 'inboxHandler' | 'sqsConsumer'
>;

/** Defines the tests, for the functions of one engine or release. */
export async function testTextOnTheWire(databaseUrl: string, functions: Functions): Promise<void> {
  useLocalCredentials();
  const sqs = await startSqs();
  let behindBus: LocalQueue;
  const deliver = (event: string) => sqs.send(behindBus.name, event);
  const bridge = await startEventBridge({
    buses: ['events'],
    rules: [{ bus: 'events', name: 'all', pattern: { source: ['shop'] }, deliver }],
  });
  afterAll(() => Promise.all([bridge.stop(), sqs.stop()]));

  /** Expects both kinds of receiver to get each text unchanged. Returns the bodies that the queue got. */
  async function send(target: object, queue: LocalQueue, texts = TEXTS): Promise<string[]> {
    const [destination, messageType] = [randomUUID(), randomUUID()];
    const settings = readSettings({
      RELAYBOX_DATABASE_URL: databaseUrl,
      RELAYBOX_SOURCE: 'shop',
      RELAYBOX_DESTINATIONS: JSON.stringify({ [destination]: target }),
      AWS_ENDPOINT_URL_SQS: sqs.endpoint,
      AWS_ENDPOINT_URL_SNS: sqs.endpoint,
      AWS_ENDPOINT_URL_EVENTBRIDGE: bridge.endpoint,
    });
    const messages = texts.map((text) => ({ destination, messageType, payload: textPayload(text) }));
    await functions.withTransaction(({ outbox }) => outbox.add(messages), { settings });
    await functions.createRelay({ settings })({});
    const event = { Records: await receiveRecords(sqs, queue) };

    const seen: unknown[] = [];
    const handle = ({ payload }: Message) => void seen.push(payload);
    await functions.createIngest({ settings, source: 'shop' })(event);
    await functions.inboxHandler({ settings, messageType, raw: true }, handle)({});
    await functions.sqsConsumer({ settings, consumer: 'email', raw: true }, handle)(event);
    expect(seen.sort()).toEqual([...texts, ...texts].sort());
    return event.Records.map(({ body }) => body);
  }

  test.each(['relaybox', 'plain'])('a queue carries text unchanged (format: %s)', async (format) => {
    const queue = await sqs.createQueue(randomUUID());
    const bodies = await send({ type: 'sqs', url: queue.url, format }, queue);
    expect(bodies.sort()).toEqual(TEXTS.toSorted());
  });

  test.each([true, false])('a topic carries text unchanged (raw delivery: %s)', async (raw) => {
    const { topicArn, queue } = await subscribedTopic(sqs, { raw });
    const bodies = await send({ type: 'sns', topicArn }, queue);
    expect(bodies.map((body) => (raw ? body : JSON.parse(body).Message)).sort()).toEqual(TEXTS.toSorted());
  });

  test('a bus carries JSON as JSON, and other text as a string in data', async () => {
    behindBus = await sqs.createQueue(randomUUID());
    const bodies = await send({ type: 'eventbridge', bus: 'events' }, behindBus);
    const data = bodies.map((body) => JSON.parse(body).detail.data);
    expect(new Set(data)).toEqual(new Set([...NOT_JSON, JSON.parse(SPACED_JSON)]));
  });

  test('a plain bus carries the text of a JSON object as its detail', async () => {
    behindBus = await sqs.createQueue(randomUUID());
    const [body = ''] = await send({ type: 'eventbridge', bus: 'events', format: 'plain' }, behindBus, [
      SPACED_JSON,
    ]);
    expect(JSON.parse(body).detail).toMatchObject({ total: 1.1 });
  });
}
