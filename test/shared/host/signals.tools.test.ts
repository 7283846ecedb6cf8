import { once } from 'node:events';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { startHost } from '../../../shared/host/host.ts';
import { watchWarnings } from '../../support/warnings.ts';

let warnings: () => string[];
beforeEach(() => {
  warnings = watchWarnings();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
});
afterEach(() => vi.useRealTimers());

const start = (run = async () => false) => startHost([{ name: 'work', run }], {});
const terminate = () => process.emit('SIGTERM', 'SIGTERM');

async function listen() {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return server;
}

async function laterWarnings(): Promise<string[]> {
  // Node lets go of a closed server at the end of a turn of its event loop.
  await setImmediate();
  await setImmediate();
  await vi.advanceTimersByTimeAsync(10_000);
  return warnings();
}

test('a server that is closed after the host gets no warning, even while a request runs on', async () => {
  const [server, host] = [await listen(), await start()];
  get({ host: '127.0.0.1', port: (server.address() as AddressInfo).port }).on('error', () => undefined);
  await once(server, 'request');
  terminate();
  await host.stopped.then(() => server.close());
  expect(await laterWarnings()).toEqual([]);
});

test.each(['before', 'after'])(
  'a program that adds its own listener %s the host may take its time',
  async (when) => {
    await listen();
    if (when === 'before') process.once('SIGTERM', () => undefined);
    const host = await start();
    if (when === 'after') process.once('SIGTERM', () => undefined);
    terminate();
    await host.stopped;
    expect(await laterWarnings()).toEqual([]);
  },
);

test('a stop without a signal gives no warning', async () => {
  await listen();
  await (await start()).stop();
  expect(await laterWarnings()).toEqual([]);
});

test('the wait for the warning does not keep the process alive', async () => {
  const host = await start();
  const timers = vi.spyOn(globalThis, 'setTimeout');
  terminate();
  await host.stopped;
  expect(timers.mock.results.at(-1)?.value.hasRef()).toBe(false);
  timers.mockRestore();
});

// This test is the last, because a process prints the warning only once.
test('a server that still listens after the last host has stopped gets a warning', async () => {
  await listen();
  const work = Promise.withResolvers<boolean>();
  const [slow, quick] = [await start(() => work.promise), await start()];
  terminate();
  await quick.stopped;
  expect(await laterWarnings()).toEqual([]);
  work.resolve(false);
  await slow.stopped;
  expect(await laterWarnings()).toEqual([expect.stringMatching(/^SIGTERM has stopped .*server\.close\(\)/)]);
});
