import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { addressOf, HostWaker } from '../../../shared/publish/host-waker.ts';
import { recorder } from '../../support/recorder.ts';

// No credit is earned while the clocks stand still.
beforeEach(() => void vi.useFakeTimers({ toFake: ['Date', 'performance'] }));
afterEach(() => void vi.useRealTimers());

function wakerWith(answer = async () => {}) {
  const { logger, lines } = recorder();
  const send = vi.fn((_: string[]) => answer());
  return { waker: new HostWaker({}, send, logger), send, lines };
}

test('addresses keep the form that other releases and applications use', () => {
  expect(addressOf({}, 'outbox')).toBe('public/outbox');
  expect(addressOf({ schema: 'shop' }, 'inbox', 'job')).toBe('shop/inbox/XoyZAiB6');
});

test('the first commits of a rush wake at once, and the rest share a trailing wake', async () => {
  const { waker, send } = wakerWith();
  for (let n = 0; n < 500; n++) await waker.wakeRelays();
  await waker.wakeHandlers(['job', 'job']);
  expect(send).toHaveBeenCalledTimes(20);
  await waker.sent();
  expect(send.mock.calls.slice(20)).toEqual([[['public/outbox', addressOf({}, 'inbox', 'job')]]]);
});

test('a send that hangs holds up no caller for good, and later commits share the next one', async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const { waker, send } = wakerWith(() => promise);
  for (let n = 0; n < 3; n++) await waker.wakeRelays();
  expect(send).toHaveBeenCalledOnce();
  resolve();
  await waker.sent();
  expect(send).toHaveBeenCalledTimes(2);
});

test('a failed send rejects nothing, and is repeated and logged once', async () => {
  const { waker, send, lines } = wakerWith(() => Promise.reject(new Error('refused')));
  await waker.wakeRelays();
  await waker.sent();
  await waker.sent();
  expect(send.mock.calls).toEqual([[['public/outbox']], [['public/outbox']]]);
  expect(lines).toEqual([expect.stringMatching(/^Could not wake the hosts.*refused/)]);
});
