import { afterAll, afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { silent } from '../../../../shared/core/telemetry.ts';
import { closeConnections, inboxHandler } from '../../../../shared/lambda/postgres/index.ts';
import { HARNESS } from '../../../../shared/lambda/runtime/harness.ts';
import { POLL } from '../../../../shared/lambda/runtime/wake-event.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { replaceWaker } from '../../../../shared/publish/wake.ts';
import { engine } from '../../../support/engine/engine.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { tcpProxy } from '../../../support/tcp-proxy.ts';

/** PostgreSQL ends each round trip with a ReadyForQuery message. */
const READY = 'Z\0\0\0\x05';
const WAKE = { Records: [{ eventSource: 'aws:sqs', messageId: '1', body: '{}' }] };
const QUEUE = 'http://127.0.0.1/wakes';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(() => replaceWaker(QUEUE, undefined));

/** A function with this many types. `invoke` resolves to the round trips of one invocation. */
async function deploy(count: number, handle: () => unknown = () => undefined) {
  let trips = 0;
  const proxy = await tcpProxy(db.url, (answer) => {
    trips += answer.toString('latin1').split(READY).length - 1;
    return answer;
  });
  onTestFinished(() => closeConnections().finally(() => proxy.close()));
  const waker = { wake: vi.fn(), wakeIn: vi.fn(), passOn: vi.fn() };
  replaceWaker(QUEUE, waker);
  const each = <T>(value: T) => Object.fromEntries(Array.from({ length: count }, (_, n) => [`t${n}`, value]));
  const settings = readSettings({
    RELAYBOX_DATABASE_URL: proxy.url,
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify(each(QUEUE)),
  });
  const handler = inboxHandler(each({ handle }), { settings, retry: { firstSeconds: 200 } });
  async function invoke(event: unknown): Promise<number> {
    trips = 0;
    await handler(event, { functionName: 'handler', [HARNESS]: { settings, telemetry: silent } });
    return trips;
  }
  return { invoke, waker };
}

it.each([
  [1, { wake: 4, poll: 4, sweep: 7 }],
  [40, { wake: 5, poll: 1, sweep: 3 }],
])('a warm function with %i types makes these round trips: %o', async (count, expected) => {
  const { invoke } = await deploy(count);
  const now = performance.now.bind(performance);
  const fewest = { wake: Infinity, poll: Infinity, sweep: Infinity };
  // A new connection, or a ping after a pause, only adds round trips.
  for (let minute = 1; minute < 9; minute++) {
    await db.inbox.ingest([inboxRow({ messageType: `t${count - 1}` })]);
    fewest.wake = Math.min(fewest.wake, await invoke(WAKE));
    fewest.poll = Math.min(fewest.poll, await invoke(POLL));
    // A sweep comes after a quiet minute, so it pings its connection and records its types.
    const later = vi.spyOn(performance, 'now').mockImplementation(() => now() + minute * 60_000);
    onTestFinished(() => later.mockRestore());
    fewest.sweep = Math.min(fewest.sweep, await invoke({}));
  }
  expect(fewest).toEqual(expected);
  expect(await db.count('inbox', { state: 2 })).toBe(8);
});

it('a function with forty types asks for a wake at the next retry of any of them', async () => {
  const { invoke, waker } = await deploy(40, () => Promise.reject(new Error('not now')));
  await db.inbox.ingest([inboxRow({ messageType: 't17' })]);
  await invoke(WAKE);
  await invoke({});
  expect(waker.wake).not.toHaveBeenCalled();
  expect(waker.wakeIn.mock.calls.map(([seconds]) => seconds > 60 && seconds <= 300)).toEqual([true, true]);
});
