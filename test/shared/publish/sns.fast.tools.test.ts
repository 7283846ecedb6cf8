import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { startEventBridge } from '../../../local/stand-ins/eventbridge.ts';
import { startSqs } from '../../../local/stand-ins/sqs.ts';
import { Rejected } from '../../../shared/core/errors.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { readRecord } from '../../../shared/message/envelope/read.ts';
import type { OutgoingMessage } from '../../../shared/message/message.ts';
import { makeDestinations } from '../../../shared/publish/destinations.ts';
import type { Publisher } from '../../../shared/publish/publisher.ts';
import { receiveRecords, subscribedTopic, useLocalCredentials } from '../../support/topics.ts';

useLocalCredentials();
const sqs = await startSqs();
afterAll(() => sqs.stop());

const topic = { type: 'sns', topicArn: 'arn:aws:sns:us-east-1:000000000000:absent' };

function message(fields: Partial<OutgoingMessage> = {}): OutgoingMessage {
  return {
    id: randomUUID(),
    messageType: 'order.placed',
    payload: '{"n":9007199254740993,"text":"a+b & <ä>"}',
    headers: {},
    correlationId: null,
    partitionKey: null,
    replay: 0,
    ...fields,
  };
}

async function publisherOf(target: object, endpoint = sqs.endpoint): Promise<Publisher> {
  const settings = readSettings({
    RELAYBOX_DATABASE_URL: 'postgres://localhost/unused',
    RELAYBOX_SOURCE: 'shop',
    RELAYBOX_DESTINATIONS: JSON.stringify({ target }),
    AWS_ENDPOINT_URL_SNS: endpoint,
    AWS_ENDPOINT_URL_SQS: endpoint,
    AWS_ENDPOINT_URL_EVENTBRIDGE: endpoint,
  });
  return (await makeDestinations(settings.destinations, settings)).get('target') as Publisher;
}

async function send(publisher: Publisher, ...messages: OutgoingMessage[]): Promise<string[]> {
  const entries = messages.map((each) => publisher.prepare(each).entry);
  const outcomes = await publisher
    .send(entries, new AbortController())
    .catch((error) => [publisher.classify(error)]);
  return outcomes.map(({ kind }) => kind);
}

/** A server with one fixed response, for what the emulator never says. */
async function responding(status: number, body: string) {
  const signatures: unknown[] = [];
  const server = createServer((request, response) => {
    signatures.push(request.headers.authorization);
    response.writeHead(status, { connection: 'close' }).end(body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return { signatures, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

describe('publishing to a topic', () => {
  test.each([false, true].flatMap((fifo) => [false, true].map((raw) => ({ fifo, raw }))))(
    'a message arrives unchanged (FIFO: $fifo, raw delivery: $raw)',
    async (kind) => {
      const { topicArn, queue } = await subscribedTopic(sqs, kind);
      const sent = [
        message({ partitionKey: 'Köln 1', correlationId: 'c', headers: { tenant: 't' } }),
        message(),
      ];
      expect(await send(await publisherOf({ type: 'sns', topicArn }), ...sent)).toEqual([
        'published',
        'published',
      ]);
      const read = (await receiveRecords(sqs, queue)).map((record) => readRecord(record));
      for (const { replay: _, ...fields } of sent) {
        expect(read).toContainEqual({
          message: { ...fields, headers: { ...fields.headers, 'relaybox-source': 'shop' } },
        });
      }
    },
  );

  test.each([false, true].flatMap((fifo) => [false, true].map((raw) => ({ fifo, raw }))))(
    'a plain message passes a filter on its header, and arrives unchanged (FIFO: $fifo, raw delivery: $raw)',
    async (kind) => {
      const filter = JSON.stringify({ region: ['eu'], 'relaybox-type': ['order.placed'] });
      const { topicArn, queue } = await subscribedTopic(sqs, { ...kind, filter });
      const publisher = await publisherOf({ type: 'sns', topicArn, format: 'plain' });
      const headers = { region: 'eu', baggage: 'note="🙂"' };
      const wanted = message({ partitionKey: 'the "north" 🙂', correlationId: 'c', headers });
      await send(publisher, message({ headers: { region: 'us' } }), message(), wanted);
      expect(await sqs.bodies(queue)).toHaveLength(1);
      const { replay: _, ...fields } = wanted;
      expect((await receiveRecords(sqs, queue)).map((record) => readRecord(record))).toEqual([
        { message: { ...fields, headers: { ...headers, 'relaybox-source': 'shop' } } },
      ]);
    },
  );

  test('FIFO drops a repeated send, but not a requeued message', async () => {
    const { topicArn, queue } = await subscribedTopic(sqs, { fifo: true });
    const publisher = await publisherOf({ type: 'sns', topicArn });
    const first = message({ partitionKey: 'k' });
    for (const replay of [0, 0, 1]) await send(publisher, { ...first, replay });
    expect(await sqs.bodies(queue)).toHaveLength(2);
    expect((await receiveRecords(sqs, queue))[0]?.attributes.MessageGroupId).toBe('k');
  });

  test('messages and calls are limited to 256 KiB, unless the topic allows more', async () => {
    const large = message({ payload: 'x'.repeat(262_100) });
    const usual = await publisherOf(topic);
    expect(usual.limits).toMatchObject({ entries: 10, callBytes: 262_144 });
    expect(() => usual.prepare(large)).toThrow(Rejected);
    const raised = await publisherOf({ ...topic, maxBytes: 1_048_576 });
    expect(raised.prepare(large).bytes).toBeGreaterThan(262_144);
  });

  test('a missing topic is an outage', async () => {
    expect(await send(await publisherOf(topic), message())).toEqual(['unavailable']);
  });

  test.each([
    [403, 'AuthorizationError', 'Not authorized', 'unavailable'],
    [400, 'KMSAccessDenied', 'No access to the key', 'unavailable'],
    [400, 'Throttling', 'Rate exceeded', 'unavailable'],
    [500, 'InternalError', 'Try again', 'unavailable'],
    [400, 'InvalidParameter', 'Invalid parameter: TopicArn', 'unavailable'],
    [400, 'InvalidParameter', 'Invalid parameter: Message too long', 'rejected'],
    [400, 'ParameterValueInvalid', 'Bad attribute', 'rejected'],
    [400, 'BatchRequestTooLong', 'Too long', 'rejected'],
  ])('%i %s (%s) counts as %s', async (status, code, text, kind) => {
    const { url } = await responding(
      status,
      `<ErrorResponse><Error><Code>${code}</Code><Message>${text}</Message></Error></ErrorResponse>`,
    );
    expect(await send(await publisherOf(topic, url), message())).toEqual([kind]);
  });

  test('each entry of a partly failed call gets its own outcome', async () => {
    const { url } = await responding(
      200,
      `<PublishBatchResponse><PublishBatchResult>
        <Successful><member><Id>2</Id></member></Successful>
        <Failed><member><Id>0</Id><Code>InvalidParameter</Code><SenderFault>true</SenderFault></member></Failed>
      </PublishBatchResult></PublishBatchResponse>`,
    );
    expect(await send(await publisherOf(topic, url), message(), message(), message())).toEqual([
      'rejected',
      'failed',
      'published',
    ]);
  });
});

test('a queue in the plain format gets a header as an attribute, and the other fields as Binary', async () => {
  const queue = await sqs.createQueue(randomUUID());
  const sent = message({ correlationId: 'c', headers: { region: 'eu' } });
  await send(await publisherOf({ type: 'sqs', url: queue.url, format: 'plain' }), sent);
  const records = await receiveRecords(sqs, queue);
  expect(records).toMatchObject([
    {
      body: sent.payload,
      messageAttributes: { region: { stringValue: 'eu' }, 'relaybox-metadata': { dataType: 'Binary' } },
    },
  ]);
  expect(records.map((record) => readRecord(record))).toMatchObject([
    { message: { id: sent.id, correlationId: 'c', headers: { region: 'eu' } } },
  ]);
});

test('a bus in the plain format gets the payload as its detail, so a rule matches on its fields', async () => {
  const bodies: string[] = [];
  const deliver = async (event: string) => void bodies.push(event);
  const rule = { bus: 'default', name: 'paid', pattern: { detail: { status: ['paid'] } }, deliver };
  const bridge = await startEventBridge({ buses: [], rules: [rule] });
  onTestFinished(() => bridge.stop());
  const publisher = await publisherOf(
    { type: 'eventbridge', bus: 'default', format: 'plain' },
    bridge.endpoint,
  );
  const paid = message({ payload: '{ "status": "paid", "n": 9007199254740993 }' });
  await send(publisher, paid, message());
  expect(bodies.map((body) => readRecord({ messageId: 'sqs-1', body }))).toMatchObject([
    { message: { id: paid.id, payload: paid.payload } },
  ]);
});

test('an unknown format is refused', async () => {
  await expect(publisherOf({ ...topic, format: 'raw' })).rejects.toThrow(/format.*plain/);
});

test.each([
  [{ type: 'sns', topicArn: 'arn:aws:sns:eu-west-3:111122223333:t' }, 'eu-west-3/sns'],
  [{ type: 'sqs', url: 'https://sqs.us-gov-west-1.amazonaws.com/111122223333/q' }, 'us-gov-west-1/sqs'],
  [{ type: 'sqs', url: 'https://eu-west-1.queue.amazonaws.com/111122223333/q' }, 'eu-west-1/sqs'],
  [{ type: 'sqs', url: 'http://local-stack-1:4566/111122223333/q' }, 'us-east-1/sqs'],
  [{ type: 'eventbridge', bus: 'arn:aws:events:ap-south-1:111122223333:event-bus/b' }, 'ap-south-1/events'],
  [{ type: 'eventbridge', bus: 'b' }, 'us-east-1/events'],
])('a request to %j is signed for %s', async (target, scope) => {
  const { url, signatures } = await responding(403, '');
  await send(await publisherOf(target, url), message());
  expect(signatures[0]).toContain(`/${scope}/aws4_request`);
});
