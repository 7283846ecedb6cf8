import { afterAll, beforeEach, expect, it } from 'vitest';
import { DueTracker } from '../../../../shared/inbox/worker/wakes/due-tracker.ts';
import { engine } from '../../../support/engine/engine.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

const payload = JSON.stringify('x'.repeat(1_000));
const bytes = payload.length * (engine.countsCodeUnits ? 2 : 1);
const kinds = { unkeyed: () => null, keyed: (n: number) => `k${n}` };

it.each(Object.entries(kinds))(
  'after a claim of %s messages that bytes cut, the next follows at once',
  async (_, key) => {
    await db.inbox.ingest(Array.from({ length: 6 }, (_, n) => inboxRow({ payload, partitionKey: key(n) })));
    const { inbox } = db.instance();
    const request = claimRequest({ maxBytes: 5.5 * bytes });
    const dueTracker = new DueTracker({ busy: true, changed() {} }, { held: false });
    for (const [messages, wantsMore] of [
      [5, true],
      [1, false],
    ]) {
      dueTracker.claimBegins();
      const claim = await inbox.claim(request);
      dueTracker.claimEnded(claim, request.limit);
      expect([claim.messages.length, dueTracker.hasWork]).toEqual([messages, wantsMore]);
    }
  },
);

it('keyed and unkeyed messages together stay within the bytes of a claim', async () => {
  await db.inbox.ingest([null, 'k'].map((partitionKey) => inboxRow({ payload, partitionKey })));
  const maxBytes = 1.5 * bytes;
  expect((await db.instance().inbox.claim(claimRequest({ maxBytes }))).messages).toHaveLength(1);
});

it('probes reach keyed and unkeyed messages, although each runs in a new process', async () => {
  const request = claimRequest();
  await db.inbox.ingest([null, 'k'].map((partitionKey) => inboxRow({ partitionKey })));
  const { messages } = await db.inbox.claim(request);
  const failed = (message) => ({ message, reason: 'down', retryInSeconds: 0, refund: true });
  await db.inbox.markFailed(messages.map(failed), request);

  const probed: unknown[] = [];
  for (let failures = 1; failures <= 2; failures++) {
    await db.inbox.markUnavailable(request, { failures, reason: 'down', retryInSeconds: 0 });
    const claim = await db.instance().inbox.claim(request);
    expect(claim.probe).toEqual({ failures });
    probed.push(...claim.messages.map(({ partitionKey }) => partitionKey));
    await db.inbox.markFailed(claim.messages.map(failed), request);
  }
  expect(probed).toEqual(expect.arrayContaining([null, 'k']));
});

it.each([
  ['an unkeyed', null, (n: number) => `k${n}`],
  ['a keyed', 'lost', () => null],
])('%s message that lost its lease and was given back comes before a backlog', async (_, own, other) => {
  const request = claimRequest({ limit: 1 });
  await db.inbox.ingest([inboxRow({ externalMessageId: 'lost', partitionKey: own })]);
  await db.inbox.claim(request);
  await db.expireInboxLeases();
  const { inbox } = db.instance();
  const first = await inbox.claim(request);
  await inbox.release(first.messages);
  await db.inbox.ingest([1, 2].map((n) => inboxRow({ partitionKey: other(n) })));
  for (let turn = 0; turn < 2; turn++) {
    const claim = await inbox.claim(request);
    expect(claim).toMatchObject({ alone: true, messages: [{ externalMessageId: 'lost' }] });
    await inbox.release(claim.messages);
  }
});

it.each([
  ['an unkeyed', null, 'k'],
  ['a keyed', 'k', null],
])('a claim that finds %s message first also takes a due retry of the other kind', async (_, own, other) => {
  const request = claimRequest();
  const { inbox } = db.instance();
  await db.inbox.ingest([inboxRow({ partitionKey: other })]);
  const [message] = (await db.inbox.claim(request)).messages;
  // The next claim begins with the kind that this one found.
  await db.inbox.ingest([inboxRow({ partitionKey: own && 'earlier' })]);
  expect((await inbox.claim(request)).messages).toHaveLength(1);
  expect((await inbox.claim(request)).messages).toEqual([]);

  await db.inbox.markFailed([{ message, reason: 'no', retryInSeconds: 0 }], request);
  await db.inbox.ingest([inboxRow({ partitionKey: own })]);
  const { messages } = await inbox.claim(request);
  expect(messages.map(({ partitionKey }) => partitionKey)).toEqual([own, other]);
});
