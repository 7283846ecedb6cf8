import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Agent } from 'node:https';
import type { AddressInfo } from 'node:net';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { silent } from '../../../shared/core/telemetry.ts';
import { queuePoller } from '../../../shared/host/queue.ts';
import { delayRecords } from '../../../shared/lambda/functions/visibility.ts';
import { makeDestinations } from '../../../shared/publish/destinations.ts';
import { queueWaker } from '../../../shared/publish/wake.ts';
import { lambdaContext, sqsEvent } from '../../../shared/testing/events.ts';
import { LONG_MS } from '../../support/patience.ts';

/** The servers and hosts that were called. */
let called: Set<unknown>;

beforeEach(async () => {
  called = new Set();
  // No HTTPS request leaves this process.
  vi.spyOn(Agent.prototype, 'createConnection').mockImplementation(({ host }) => {
    called.add(host);
    throw new Error('This test has no network');
  });
  vi.stubEnv('AWS_REGION', 'us-east-1');
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  vi.stubEnv('AWS_ENDPOINT_URL', await serve('AWS_ENDPOINT_URL'));
  return () => {
    vi.unstubAllEnvs();
    vi.restoreAllMocks();
  };
});

/** Starts a server that notes each call under this name, and returns its address. */
async function serve(name: string): Promise<string> {
  const server = createServer((_request, response) => {
    called.add(name);
    response.writeHead(400).end('{}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Wakes a new queue, and returns what was called. */
async function wake(prefix: string, endpoint?: string): Promise<unknown[]> {
  await queueWaker(`${prefix}/${randomUUID()}`, { endpoint, logger: silent.logger }).wake();
  await expect.poll(() => called.size).toBeGreaterThan(0);
  return [...called];
}

const AWS = 'sqs.us-east-1.amazonaws.com';
const EMULATED = `https://${AWS}/000000000000`;
const REAL = `https://${AWS}/111122223333`;

describe.each([
  ['outside LocalStack', undefined],
  ['inside LocalStack', '127.0.0.1'],
])('%s, a wake', (_place, hostname) => {
  beforeEach(() => void vi.stubEnv('LOCALSTACK_HOSTNAME', hostname));

  test("goes to AWS_ENDPOINT_URL if the queue is in an emulator's account", async () => {
    expect(await wake(EMULATED)).toEqual(['AWS_ENDPOINT_URL']);
  });

  test('keeps the URL of a queue on another server with TLS', async () => {
    expect(await wake('https://queues.localhost:9324/000000000000')).toEqual(['queues.localhost']);
  });

  test('prefers the endpoint for SQS', async () => {
    expect(await wake(EMULATED, await serve('SQS'))).toEqual(['SQS']);
  });

  test('goes to AWS if the queue is in a real account', async () => {
    expect(await wake(REAL)).toEqual([AWS]);
  });

  test('goes to another local server if the queue is there', async () => {
    expect(await wake(`${await serve('ElasticMQ')}/000000000000`)).toEqual(['ElasticMQ']);
  });
});

test('a queue on a local server with TLS keeps its URL', async () => {
  expect(await wake('https://sqs.us-east-1.localhost:9324/000000000000')).toEqual([
    'sqs.us-east-1.localhost',
  ]);
});

test("LocalStack's other accounts get their wakes too", async () => {
  vi.stubEnv('LOCALSTACK_HOSTNAME', '127.0.0.1');
  expect(await wake('https://sqs.us-east-1.localstack.test/111122223333')).toEqual(['AWS_ENDPOINT_URL']);
});

test("a queue on LocalStack's own host is woken through its endpoint", async () => {
  vi.stubEnv('LOCALSTACK_HOSTNAME', '127.0.0.1');
  expect(await wake('https://127.0.0.1/000000000000')).toEqual(['AWS_ENDPOINT_URL']);
});

test("one relay reaches both an emulator's queue and a real one", async () => {
  const queue = (prefix: string) => ({ type: 'sqs', url: `${prefix}/orders`, fifo: false }) as const;
  const destinations = await makeDestinations({ a: queue(EMULATED), b: queue(REAL) }, { source: 'shop' });
  const message = { id: randomUUID(), messageType: 'order.placed', payload: '{}', headers: {}, replay: 0 };
  for (const publisher of destinations.values()) {
    const { entry } = publisher.prepare({ ...message, correlationId: null, partitionKey: null });
    await expect(publisher.send([entry], { signal: new AbortController().signal })).rejects.toThrow();
  }
  expect([...called]).toEqual(['AWS_ENDPOINT_URL', AWS]);
});

test("RetryAfter reaches an emulator's queue", async () => {
  const eventSourceARN = 'arn:aws:sqs:us-east-1:000000000000:orders';
  const { Records } = sqsEvent({ payload: {} });
  const records = Records.map((record) => ({ record: { ...record, eventSourceARN }, seconds: 5 }));
  await delayRecords(records, { endpoint: undefined, limitMs: LONG_MS, logger: silent.logger });
  expect([...called]).toEqual(['AWS_ENDPOINT_URL']);
});

test("a host polls an emulator's queue", async () => {
  const poll = queuePoller(vi.fn(), `${EMULATED}/orders`, undefined);
  await expect(
    poll({ sweep: false, signal: new AbortController().signal, context: lambdaContext }),
  ).rejects.toThrow();
  expect([...called]).toEqual(['AWS_ENDPOINT_URL']);
});
