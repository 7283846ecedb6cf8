import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, afterEach, beforeEach, expect, inject, onTestFinished, test, vi } from 'vitest';
import { isAllowed, post } from '../../examples/webhooks/post.ts';
import { handler, notify } from '../../examples/webhooks/webhooks.ts';
import { withTransaction } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { until } from '../support/until.ts';

const box = await testRelaybox({ url: inject('postgresUrl'), migrations: 'examples/webhooks/tables.sql' });
afterAll(() => box.close());

/** The calls' timeouts, which run out only when a test aborts them. */
const timeouts: AbortController[] = [];

beforeEach(async () => {
  vi.stubEnv('WEBHOOK_TEST_ADDRESS', '127.0.0.1');
  vi.spyOn(AbortSignal, 'timeout').mockImplementation(() => {
    const timeout = new AbortController();
    timeouts.push(timeout);
    return timeout.signal;
  });
  await box.reset();
  await box.query('TRUNCATE endpoints, undelivered');
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Starts a customer's server, and saves it as an endpoint. */
async function endpoint(id: string, answer: (response: ServerResponse) => unknown, customerId = id) {
  const bodies: string[] = [];
  const server = createServer(async (request, response) => {
    bodies.push(await text(request));
    answer(response);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  await box.query('INSERT INTO endpoints VALUES ($1, $2, $3)', [id, customerId, url]);
  return { url, bodies };
}

const send = (customerId: string, count = 1) =>
  withTransaction(
    async (tools) => {
      for (let n = 0; n < count; n++) await notify(tools, customerId, { n });
    },
    { context: box.context() },
  );
const run = () => box.runUntilIdle({ handlers: [handler] });
const unfinished = async () => (await box.received()).filter(({ outcome }) => outcome !== 'processed');

test('webhooks leave while one endpoint hangs and another gets an import', async () => {
  const quietHasOne = Promise.withResolvers<void>();
  const hanging = await endpoint('hanging', () => undefined);
  const quiet = await endpoint('quiet', (response) => response.end(() => quietHasOne.resolve()));
  // The import cannot finish unless the quiet endpoint gets its turn early.
  const importing = await endpoint('importing', async (response) => {
    if (importing.bodies.length > 10) await quietHasOne.promise;
    response.end();
  });
  await send('hanging', 10);
  await send('importing', 40);
  await send('quiet');

  const running = run();
  await until(unfinished, (left) => left.length === 10 && hanging.bodies.length === 2);
  expect(quiet.bodies).toEqual(['{"n":0}']);
  expect(new Set(importing.bodies).size).toBe(40);

  for (const timeout of timeouts) timeout.abort();
  await running;
  // The timeout has held the endpoint, so no call has taken the place of those that hung.
  expect(hanging.bodies).toHaveLength(2);
  expect(await unfinished()).toHaveLength(10);
  expect(await box.failed()).toEqual([]);
});

test("an endpoint that always answers 429 ends as undelivered, and holds up none of its customer's others", async () => {
  const busy = await endpoint('busy', (r) => r.writeHead(429, { 'retry-after': '999999' }).end(), 'acme');
  const healthy = await endpoint('healthy', (response) => response.end(), 'acme');
  await send('acme', 5);
  // That is more often than a message has attempts.
  for (let round = 0; round < 8; round++) {
    const before = busy.bodies.length;
    await run();
    expect(healthy.bodies).toHaveLength(5);
    expect(busy.bodies.length - before).toBeOneOf([1, 2]);
    await box.advance('1h');
  }
  expect(await box.query('SELECT FROM undelivered')).toEqual([]);

  await box.advance('3d');
  await run();
  expect(await box.query('SELECT endpoint_id FROM undelivered')).toEqual(
    Array(5).fill({ endpoint_id: 'busy' }),
  );
  expect(await unfinished()).toEqual([]);
});

test('a redirect is not followed, and delays only its own event', async () => {
  const target = await endpoint('target', (response) => response.end());
  const moved = await endpoint('moved', (r) => r.writeHead(307, { location: target.url }).end());
  await send('moved', 5);
  await run();
  expect([moved.bodies.length, target.bodies.length]).toEqual([5, 0]);
  expect(await unfinished()).toHaveLength(5);
});

test('a customer without endpoints gets no job, and a removed endpoint no call', async () => {
  const removed = await endpoint('removed', (response) => response.end());
  await send('unknown');
  await send('removed');
  await box.query('DELETE FROM endpoints');
  await run();
  expect(removed.bodies).toEqual([]);
  expect(await box.received()).toMatchObject([{ tenant: 'removed', outcome: 'processed' }]);
});

test.each(['127.0.0.1', 'localhost', '[::ffff:127.0.0.1]'])('%s is refused by default', async (host) => {
  vi.stubEnv('WEBHOOK_TEST_ADDRESS', undefined);
  const { url, bodies } = await endpoint('inside', (response) => response.end());
  for (const protocol of ['http', 'https']) {
    const call = { id: '1', body: '{}', signal: new AbortController().signal };
    await expect(post(`${protocol}://${host}:${new URL(url).port}`, call)).rejects.toThrow('private address');
  }
  expect(bodies).toEqual([]);
});

test('only public addresses are allowed', () => {
  const inside = ['0.0.0.0', '10.1.2.3', '172.31.0.1', '169.254.0.1', '::1', 'fd00::1', 'fe80::1'];
  const outside = ['203.0.113.1', '2001:db8::1'];
  expect([...inside, ...outside].filter(isAllowed)).toEqual(outside);
});

test("the guide shows the example's handler", () => {
  const read = (path: string) => readFileSync(path, 'utf8').replaceAll('\r\n', '\n');
  const code = read('examples/webhooks/webhooks.ts').replace(/^import .*\n/gm, '');
  expect(read('docs/guides/tenants.md')).toContain(code);
});
