import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { GetQueueAttributesCommand } from '@aws-sdk/client-sqs';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { silent } from '../../../shared/core/telemetry.ts';
import { inboxWakers } from '../../../shared/publish/inbox-wakers.ts';
import { sqsClient } from '../../../shared/publish/sqs.ts';
import { queueWaker } from '../../../shared/publish/wake.ts';

beforeEach(() => {
  vi.stubEnv('AWS_REGION', 'us-east-1');
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  return () => {
    vi.unstubAllEnvs();
    vi.restoreAllMocks();
  };
});

async function serve(listener: RequestListener) {
  const server = createServer({ keepAliveTimeout: 0 }, listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = sqsClient({ endpoint });
  const url = `${endpoint}/111122223333/queue`;
  const call = (options = {}) => client.send(new GetQueueAttributesCommand({ QueueUrl: url }), options);
  return { endpoint, url, call };
}

test('an answer that stops after its headers times out, and its socket is closed', async () => {
  const sockets: Socket[] = [];
  const { call } = await serve((request, response) => {
    sockets.push(request.socket);
    response.writeHead(200, { 'content-length': 100 }).write('{');
  });
  await expect(call({ requestTimeout: 500 })).rejects.toMatchObject({ name: 'TimeoutError' });
  await expect.poll(() => sockets.filter((socket) => !socket.destroyed)).toEqual([]);
});

test('sockets are reused, but not after a freeze that may have killed them all', async () => {
  const seen = new Set<Socket>();
  let dead = new Set<Socket>();
  const burst = Promise.withResolvers<void>();
  const { call } = await serve(async ({ socket }, response) => {
    if (dead.has(socket)) return void socket.resetAndDestroy();
    if (seen.add(socket).size === 4) burst.resolve();
    await burst.promise;
    response.end('{}');
  });
  await Promise.all([call(), call(), call(), call()]);
  await call();
  expect(seen.size).toBe(4);

  dead = new Set(seen);
  const { now } = Date;
  vi.spyOn(Date, 'now').mockImplementation(() => now() + 31_000);
  expect(await call()).toMatchObject({ $metadata: { attempts: 1 } });
});

test('each caller of a shared waker is warned of its own lost wake', async () => {
  const { endpoint, url } = await serve((_, response) =>
    response.writeHead(403).end('{"__type":"AccessDenied"}'),
  );
  const warned: string[] = [];
  for (const [index, caller] of ['first', 'second'].entries()) {
    const logger = { ...silent.logger, warn: () => void warned.push(caller) };
    await queueWaker(url, { endpoint, logger }).wake();
    await expect.poll(() => warned.length).toBe(index + 1);
  }
  expect(warned).toEqual(['first', 'second']);
});

test('types that share a queue share a waker, so that they are woken once', async () => {
  const { endpoint, url } = await serve((_, response) => response.end('{}'));
  const wakers = inboxWakers({ inboxWakeQueueUrls: { a: url, b: url }, endpoints: { sqs: endpoint } });
  expect(wakers.get('a')).toBe(wakers.get('b'));
});
