import { beforeEach, describe, expect, it, vi } from 'vitest';
import { Rejected } from '../../../shared/core/errors.ts';
import type { Failure } from '../../../shared/core/failure.ts';
import type { OutgoingMessage } from '../../../shared/message/message.ts';
import { Recovery } from '../../../shared/outbox/recovery.ts';
import { relayDefaults } from '../../../shared/outbox/relay-options.ts';
import { Sending, type SendOptions } from '../../../shared/outbox/send.ts';
import { SendTuner } from '../../../shared/outbox/send-tuner.ts';
import type { ClaimedOutboxMessage } from '../../../shared/outbox/store/store.ts';
import { GuardedPublisher } from '../../../shared/publish/guarded.ts';
import type { Publisher, SendOutcome } from '../../../shared/publish/publisher.ts';
import { claimedMessage } from '../../support/messages.ts';

class Outage extends Error {}
class BadCall extends Error {}

// A batch compares the times of its calls, and ends early if they are slow. This clock keeps only their order.
beforeEach(() => {
  let readings = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => ++readings / 1000);
  return () => clock.mockRestore();
});

/** A broker that answers as told; `calls` keeps what it was sent. */
function broker(answer: (call: readonly OutgoingMessage[]) => readonly SendOutcome[]) {
  const calls: (readonly OutgoingMessage[])[] = [];
  const publisher: Publisher<OutgoingMessage> = {
    limits: { entries: 10, callBytes: 1_000_000, ordered: true },
    prepare(message) {
      if (message.payload === 'too large') throw new Rejected('payload: 2,000,000 bytes, at most 1,048,576');
      return { entry: message, bytes: 100 };
    },
    async send(entries) {
      calls.push(entries);
      await new Promise((resolve) => setTimeout(resolve, 2));
      return answer(entries);
    },
    classify: (error): Failure =>
      error instanceof Outage
        ? { kind: 'unavailable', reason: '503' }
        : { kind: 'failed', reason: String(error) },
  };
  return { publisher: publisher as Publisher, calls };
}

const published: SendOutcome = { kind: 'published' };
const unwell: SendOutcome = { kind: 'unavailable', reason: 'InternalFailure' };
const allPublished = (call: readonly OutgoingMessage[]) => call.map(() => published);

/** Sends a batch that is all the lane has, unless `control` finds more. */
async function sendBatch(
  batch: readonly ClaimedOutboxMessage[],
  publisher: Publisher,
  changes: Partial<SendOptions> = {},
) {
  const breaches: string[] = [];
  const outcome = await new Sending({
    publisher: new GuardedPublisher(publisher, (reason) => breaches.push(reason)),
    tuner: new SendTuner(relayDefaults),
    recovery: new Recovery(),
    sliceMs: relayDefaults.sliceMs,
    parallelism: 2,
    onFailedKey: 'block',
    maxHops: 64,
    leftMs: () => 60_000,
    control: async () => undefined,
    ...changes,
  }).batch(batch);
  return { ...outcome, breaches };
}
const messages = (count: number) => Array.from({ length: count }, () => claimedMessage());

it('a batch starts no further round once its slice is used up, and leaves the rest of a busy key due', async () => {
  const { publisher } = broker(allPublished);
  const busy = Array.from({ length: 5 }, () => claimedMessage({ partitionKey: 'busy' }));
  const other = claimedMessage();
  const outcome = await sendBatch([...busy, other], publisher, { sliceMs: 0 });
  expect(outcome).toMatchObject({ published: [busy[0], other], failed: [], unavailable: undefined });
});

describe('an outage', () => {
  it('uses no attempt, and is detected after two silent calls instead of all ten', async () => {
    const { publisher, calls } = broker(() => {
      throw new Outage();
    });
    const outcome = await sendBatch(messages(100), publisher);
    expect(outcome).toMatchObject({
      published: [],
      failed: [],
      rejected: [],
      unavailable: { reason: '503' },
    });
    expect(calls.length).toBeLessThanOrEqual(3);
  });

  it('that begins in mid-batch uses up no attempt either', async () => {
    let call = 0;
    const { publisher } = broker((entries) => {
      if (++call > 3) throw new Outage();
      return allPublished(entries);
    });
    const outcome = await sendBatch(messages(100), publisher);
    expect(outcome.published).toHaveLength(30);
    expect(outcome.failed).toEqual([]);
    expect(outcome.unavailable).toBeDefined();
  });

  it.each([1, 4])(
    'uses up no attempt, wherever it starts and ends (%i calls at once)',
    async (parallelism) => {
      const windows = Array.from({ length: 64 }, (_, n) => [n % 8, (n % 8) + (n >> 3)] as const);
      await Promise.all(
        windows.map(async ([first, last]) => {
          let call = -1;
          const { publisher } = broker((entries) =>
            ++call >= first && call <= last ? entries.map(() => unwell) : allPublished(entries),
          );
          const batch = [claimedMessage({ retryCount: 1 }), ...messages(41)];
          const outcome = await sendBatch(batch, publisher, {
            parallelism,
            control: async () => claimedMessage(),
          });
          expect({ first, last, failed: outcome.failed }).toEqual({ first, last, failed: [] });
        }),
      );
    },
  );

  it('that answers 200 and fails every entry uses no attempt, and is detected as quickly', async () => {
    const { publisher, calls } = broker((entries) => entries.map(() => unwell));
    const outcome = await sendBatch(messages(100), publisher);
    expect(outcome).toMatchObject({ published: [], failed: [], rejected: [] });
    expect(outcome.unavailable).toMatchObject({ reason: 'InternalFailure' });
    expect(calls.length).toBeLessThanOrEqual(3);
  });

  it('of the whole lane, such as throttling, is not blamed on a message though others passed', async () => {
    const { publisher } = broker((entries) =>
      entries.map((_, index) =>
        index === 0 ? { kind: 'unavailable', reason: 'throttled', laneWide: true } : published,
      ),
    );
    const outcome = await sendBatch(messages(10), publisher);
    expect(outcome.published).toHaveLength(9);
    expect(outcome.failed).toEqual([]);
    expect(outcome.unavailable).toEqual({ reason: 'throttled', tried: [] });
  });
});

describe('a message that makes the broker answer 500', () => {
  it('costs only itself: its neighbours are sent again without it', async () => {
    const batch = messages(30);
    const poison = batch[14];
    const { publisher } = broker((entries) => {
      if (entries.some((entry) => entry.id === poison?.id)) throw new Outage();
      return allPublished(entries);
    });
    const outcome = await sendBatch(batch, publisher);
    expect(outcome.published).toHaveLength(29);
    expect(outcome.failed.map((f) => f.message.id)).toEqual([poison?.id]);
    expect(outcome.unavailable).toBeUndefined();
  });

  it('rides alone once it has failed, and uses up an attempt only because a later send was answered', async () => {
    const poison = claimedMessage({ retryCount: 1 });
    const { publisher, calls } = broker((entries) => {
      if (entries.some((entry) => entry.id === poison.id)) throw new Outage();
      return allPublished(entries);
    });
    const outcome = await sendBatch([...messages(12), poison], publisher, { parallelism: 1 });
    expect(calls.map((call) => call.length)).toEqual([1, 10, 2, 1]);
    expect(outcome.failed.map((f) => f.message)).toEqual([poison]);
    expect(outcome.published).toHaveLength(12);

    const only = await sendBatch([poison], publisher);
    expect(only.failed).toEqual([]);
    expect(only.unavailable?.tried).toEqual([poison.id]);
  });
});

describe('an entry that fails by the broker’s own fault', () => {
  it('is sent again alone, and passes where the fault has passed', async () => {
    const batch = messages(10);
    let calls = 0;
    const { publisher } = broker((entries) => {
      calls += 1;
      return entries.map((_, index) => (calls === 1 && index === 3 ? unwell : published));
    });
    const outcome = await sendBatch(batch, publisher);
    expect(outcome.published).toHaveLength(10);
    expect([outcome.failed, outcome.unavailable]).toEqual([[], undefined]);
  });

  it('uses up an attempt where it fails again alone and others, sent after that, are answered', async () => {
    const batch = messages(30);
    const [poison, passing] = [batch[3], batch[14]];
    let failures = 0;
    const { publisher } = broker((entries) =>
      entries.map((entry) =>
        entry === poison || (entry === passing && ++failures === 1) ? unwell : published,
      ),
    );
    const outcome = await sendBatch(batch, publisher);
    expect(outcome.published).toHaveLength(29);
    expect(outcome.failed.map(({ message }) => message)).toEqual([poison]);
    expect(outcome.unavailable).toBeUndefined();
  });

  it('rides alone and first once it has failed, and uses up an attempt', async () => {
    const poison = claimedMessage({ retryCount: 1 });
    const { publisher } = broker((entries) =>
      entries.map((entry) => (entry === poison ? unwell : published)),
    );
    const outcome = await sendBatch([...messages(12), poison], publisher, { parallelism: 1 });
    expect(outcome.failed.map(({ message }) => message)).toEqual([poison]);
    expect(outcome.published).toHaveLength(12);
    expect(outcome.unavailable).toBeUndefined();
  });
});

describe('a call that the broker refuses as a whole', () => {
  it('is sent again one by one, and only the refused message fails', async () => {
    const batch = messages(10);
    const bad = batch[3];
    const { publisher } = broker((entries) => {
      if (entries.some((entry) => entry.id === bad?.id)) throw new BadCall('413');
      return allPublished(entries);
    });
    const outcome = await sendBatch(batch, publisher);
    expect(outcome.published).toHaveLength(9);
    expect(outcome.failed.map((f) => f.message)).toEqual([bad]);
    expect(outcome.unavailable).toBeUndefined();
  });
});

describe('results', () => {
  it('an entry that the broker did not mention has failed', async () => {
    const batch = messages(3);
    const { publisher } = broker(() => [published, published]);
    const outcome = await sendBatch(batch, publisher);
    expect(outcome.failed).toEqual([
      { message: batch[2], reason: expect.stringContaining('did not return an outcome for every entry') },
    ]);
  });

  it('what the transport can never carry is rejected before the call, and its batch goes', async () => {
    const large = claimedMessage({ payload: 'too large' });
    const { publisher, calls } = broker(allPublished);
    const outcome = await sendBatch([...messages(3), large], publisher);
    expect(outcome.rejected).toEqual([{ message: large, reason: expect.stringContaining('1,048,576') }]);
    expect(outcome.published).toHaveLength(3);
    expect(calls.flat()).not.toContain(large);
  });

  it('a message caused by messages 65 times over is rejected as a loop', async () => {
    const looping = claimedMessage({ headers: { 'relaybox-hops': '65' } });
    const { publisher } = broker(allPublished);
    const outcome = await sendBatch([looping], publisher);
    expect(outcome.rejected[0]?.reason).toContain('loop');
  });
});

describe('order per key', () => {
  const run = [1, 2, 3].map((n) => claimedMessage({ partitionKey: 'k', payload: `${n}` }));

  it('a run of a key goes call by call, in order', async () => {
    const { publisher, calls } = broker(allPublished);
    const outcome = await sendBatch(run, publisher);
    expect(calls.map((call) => call.map((m) => m.payload))).toEqual([['1'], ['2'], ['3']]);
    expect(outcome.published).toEqual(run);
  });

  it.each<SendOutcome>([
    { kind: 'failed', reason: 'later' },
    { kind: 'unavailable', reason: '500' },
    { kind: 'interrupted', reason: 'stop' },
  ])('a run is cut at the first message that is not published ($kind)', async (first) => {
    const { publisher, calls } = broker((call) => call.map((m) => (m.payload === '1' ? first : published)));
    await sendBatch([...run, ...messages(3)], publisher);
    expect(calls.flat().map((m) => m.payload)).not.toContain('2');
  });

  it.each(['block', 'skip'] as const)(
    'behind a rejected message the key follows the policy (%s)',
    async (onFailedKey) => {
      const head = claimedMessage({ partitionKey: 'k', payload: 'too large' });
      const { publisher } = broker(allPublished);
      const outcome = await sendBatch([head, ...run], publisher, { onFailedKey });
      expect(outcome.published).toEqual(onFailedKey === 'skip' ? run : []);
    },
  );
});

describe('a publisher that cannot prepare one message', () => {
  it('fails that message and holds back its key, but sends the others', async () => {
    const { publisher } = broker(allPublished);
    const faulty: Publisher = {
      ...publisher,
      prepare(message) {
        if (message.payload === 'odd') throw new RangeError('Maximum call stack size exceeded');
        return publisher.prepare(message);
      },
    };
    const odd = claimedMessage({ partitionKey: 'k', payload: 'odd' });
    const others = messages(2);
    const batch = [odd, claimedMessage({ partitionKey: 'k' }), ...others];
    const outcome = await sendBatch(batch, faulty);
    expect(outcome.published).toEqual(others);
    expect(outcome.failed).toEqual([
      { message: odd, reason: expect.stringContaining('Maximum call stack size exceeded') },
    ]);
  });
});

describe('time', () => {
  it('no call begins when nothing is left of the lease or the invocation', async () => {
    const { publisher, calls } = broker(allPublished);
    for (const left of [0, -5]) {
      const outcome = await sendBatch(messages(3), publisher, { leftMs: () => left });
      expect(outcome).toMatchObject({ published: [], failed: [], rejected: [], unavailable: undefined });
    }
    expect(calls).toEqual([]);
  });

  it('a publisher that ignores its signal is left behind when the time is up', async () => {
    const { publisher } = broker(allPublished);
    const stuck: Publisher = { ...publisher, send: () => new Promise(() => undefined) };
    const outcome = await sendBatch(messages(1), stuck, {
      tuner: new SendTuner({ ...relayDefaults, sendTimeoutMs: 30 }),
      recovery: new Recovery(),
      sliceMs: relayDefaults.sliceMs,
    });
    expect(outcome.unavailable?.reason).toContain('did not answer within 30 ms');
    expect(outcome.failed).toEqual([]);
  });

  it('a call that was cut off since the time was up says nothing about the broker', async () => {
    const { publisher } = broker(allPublished);
    const stuck: Publisher = { ...publisher, send: () => new Promise(() => undefined) };
    for (const count of [1, 5]) {
      const cut = { leftMs: () => 30 };
      const outcome = await sendBatch(messages(count), stuck, cut);
      expect(outcome).toMatchObject({ published: [], failed: [], rejected: [], unavailable: undefined });
    }
  });
});

describe('a publisher that breaks its interface', () => {
  const fail = () => {
    throw new Error('postgres://app:hunter2@db');
  };
  it.each<[string, object]>([
    ['classify threw', { send: fail, classify: fail }],
    ['classify returned an unknown value for "kind"', { send: fail, classify: () => undefined }],
    ['classify returned an unknown value for "kind": published', { send: fail, classify: () => published }],
    [
      'send returned an unknown value for "kind": sent',
      { send: (entries: []) => entries.map(() => ({ kind: 'sent' })) },
    ],
    ['send did not return one outcome per entry', { send: () => published }],
    ['prepare threw: TypeError: it must be synchronous', { prepare: async () => fail() }],
    ['classify threw: TypeError: it must be synchronous', { send: fail, classify: async () => fail() }],
    ['prepare did not return', { prepare: () => ({}) }],
  ])('fails its messages, and is reported once: %s', async (breach, methods) => {
    const outcome = await sendBatch(messages(13), { ...broker(allPublished).publisher, ...methods });
    expect(outcome.failed).toHaveLength(13);
    expect(outcome.breaches).toEqual([expect.stringContaining(breach)]);
    expect(JSON.stringify(outcome)).not.toContain('hunter2');
  });
});
