// Which messages use up an attempt when poison and an outage meet. The clock is simulated, and the store is the in-memory one.
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { silent } from '../../../shared/core/telemetry.ts';
import type { OutgoingMessage } from '../../../shared/message/message.ts';
import { runRelay } from '../../../shared/outbox/relay.ts';
import { relayDefaults } from '../../../shared/outbox/relay-options.ts';
import type { Publisher } from '../../../shared/publish/publisher.ts';
import { MemoryOutboxStore } from '../../../shared/store-suite/memory/outbox-store.ts';
import { OutboxTables } from '../../../shared/store-suite/memory/outbox-tables.ts';
import { outboxRow } from '../../../shared/store-suite/outbox/harness.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] }));
afterEach(() => void vi.useRealTimers());

const wait = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Runs a relay once. The messages share their first call, which follows one that passes. `isDown` gets each call's number. */
async function relay(payloads: readonly string[], how: string, isDown: (call: number) => boolean) {
  const tables = new OutboxTables();
  const store = new MemoryOutboxStore(tables);
  let calls = 0;
  const publisher: Publisher<OutgoingMessage> = {
    limits: { entries: 10, callBytes: 1e6, ordered: false },
    prepare: (entry) => ({ entry, bytes: 100 }),
    async send(entries) {
      const fails = isDown(calls++) || entries.some(({ payload }) => payload === 'poison');
      await wait(fails && how === 'time out' ? 11_000 : 20);
      if (fails) throw new Error('500');
      return entries.map(() => ({ kind: 'published' }));
    },
    classify: () => ({ kind: 'unavailable', reason: '500' }),
  };
  await store.add(
    ['first', 'second'].flatMap((round) =>
      payloads.map((payload, key) =>
        outboxRow({
          id: `${round} ${key}`,
          partitionKey: `${key}`,
          payload: round === 'first' ? 'good' : payload,
          maxRetries: 0,
        }),
      ),
    ),
  );
  const running = runRelay({
    store,
    destinations: new Map([['orders', publisher]]),
    signal: new AbortController().signal,
    telemetry: silent,
    options: relayDefaults,
    deadline: Deadline.in(58_000),
  });
  await vi.runAllTimersAsync();
  await running;
  const charged = [...tables.rows.values()].flatMap(({ retryCount, row }) =>
    retryCount > 0 ? row.payload : [],
  );
  return { charged, unavailable: tables.lane('orders').unavailableUntil !== null };
}

describe.each(['fail', 'time out'])('where calls with poison %s', (how) => {
  it.each([
    ['poison good good'],
    ['good poison good good good'],
    ['good good poison'],
    ['poison poison good good good'],
  ])('an outage charges no good message of the call [%s], wherever it starts and ends', async (call) => {
    for (let first = 1; first < 10; first++) {
      for (const length of [1, 2, 3, 5, Infinity]) {
        const { charged } = await relay(call.split(' '), how, (n) => n >= first && n < first + length);
        expect(charged, `${length} calls from call ${first}`).not.toContain('good');
      }
    }
  });

  it.each([
    ['poison good good', ['poison']],
    ['good poison good', ['poison']],
    ['poison poison good good', ['poison', 'poison']],
  ])('without an outage, the poison of the call [%s] is charged in the same run', async (call, charged) => {
    expect(await relay(call.split(' '), how, () => false)).toEqual({ charged, unavailable: false });
  });
});
