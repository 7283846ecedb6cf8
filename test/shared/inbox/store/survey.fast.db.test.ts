import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { completeInboxStore } from '../../../../shared/inbox/store/complete.ts';
import type { FullInboxStore, SurveyedType } from '../../../../shared/inbox/store/store.ts';
import { engine } from '../../../support/engine/engine.ts';
import { daysAgo } from '../../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear('inbox', 'keys', 'inboxLanes'));

const lane = (messageType: string) => ({ consumer: '', messageType });

async function toClaim(store: FullInboxStore, names: Iterable<string>, policy: Partial<SurveyedType> = {}) {
  const types = [...names].map((messageType) => ({ messageType, onFailedKey: 'block' as const, ...policy }));
  const found = (await store.surveyTypes?.('', types)) ?? [];
  return found.flatMap(({ messageType, needsClaim }) => (needsClaim ? messageType : []));
}

test('no claim is needed for a type that is empty, leased, waiting, paused, held, unavailable or parked', async () => {
  const store = db.instance().inbox;
  const names = ['due', 'leased', 'waiting', 'paused', 'held', 'unavailable'];
  await store.ingest(
    names.flatMap((messageType) =>
      [null, messageType].map((partitionKey) => inboxRow({ messageType, partitionKey })),
    ),
  );
  await store.ingest([inboxRow({ messageType: 'parked', partitionKey: 'due' })]);
  await store.claim(claimRequest(lane('leased')));
  const { messages } = await store.claim(claimRequest(lane('waiting')));
  const failures = messages.map((message) => ({ message, reason: 'no', retryInSeconds: 600 }));
  await store.markFailed(failures, { onFailedKey: 'block' });
  await store.throttle(lane('held'), { seconds: 600, reason: 'quota' });
  await store.markUnavailable(lane('unavailable'), { failures: 1, reason: 'down', retryInSeconds: 600 });
  await toClaim(store, names);
  await db.update('inboxLanes', { paused_at_utc: daysAgo(1) }, { message_type: 'paused' });

  expect(await toClaim(db.instance().inbox, [...names, 'empty', 'parked'])).toEqual(['due']);
});

test('names with quotes, commas and braces are types like any other', async () => {
  const names = ['a,b', '{"c"}', 'NULL', 'd\\', 'é ', 'É '];
  await db.inbox.ingest(names.slice(1).map((messageType) => inboxRow({ messageType })));
  expect(await toClaim(db.instance().inbox, names)).toEqual(names.slice(1));
});

test('a due message is found behind more than a thousand leased ones', async () => {
  const store = db.instance().inbox;
  await store.ingest(Array.from({ length: 1_002 }, () => inboxRow({ messageType: 'a' })));
  await store.claim(claimRequest({ ...lane('a'), limit: 1_001 }));
  expect(await toClaim(store, 'ab')).toEqual(['a']);
});

test('a probe that is due needs a claim, even with nothing to probe', async () => {
  const store = db.instance().inbox;
  await store.markUnavailable(lane('b'), { failures: 1, reason: 'down', retryInSeconds: 0 });
  expect(await toClaim(store, 'ab')).toEqual(['b']);
  await store.claim(claimRequest(lane('b')));
  expect(await toClaim(store, 'ab')).toEqual([]);
});

test('a due key needs a claim while another transaction has it locked', async () => {
  await db.inbox.ingest([inboxRow({ messageType: 'b', partitionKey: 'k' })]);
  onTestFinished((await db.hold('keys', { partition_key: 'k' })).release);
  expect(await toClaim(db.instance().inbox, 'ab')).toEqual(['b']);
});

test('a process that owes a key claims until it has given it back', async () => {
  const store = db.instance().inbox;
  await store.ingest([inboxRow({ messageType: 'b', partitionKey: 'k' })]);
  const { messages } = await store.claim(claimRequest(lane('b')));
  const lock = await db.hold('keys', { partition_key: 'k' });
  await store.release(messages).finally(lock.release);

  expect(await toClaim(store, 'ab')).toEqual(['a']);
  await store.claim(claimRequest(lane('a')));
  expect(await toClaim(store, 'ab')).toEqual(['b']);
});

test('records that each type has a handler, once a minute', async () => {
  const store = db.instance().inbox;
  const silent = () => db.count('inboxLanes', { last_claim_at_utc: null });
  await toClaim(store, 'abc');
  expect([await db.count('inboxLanes'), await silent()]).toEqual([3, 0]);

  await db.update('inboxLanes', { last_claim_at_utc: null });
  await toClaim(store, 'abc');
  expect(await silent()).toBe(3);

  const now = performance.now.bind(performance);
  using _ = vi.spyOn(performance, 'now').mockImplementation(() => now() + 60_000);
  await toClaim(store, 'ab');
  expect(await silent()).toBe(1);
});

test('instances that list the same types in opposite orders do not deadlock', async () => {
  const names = Array.from({ length: 200 }, (_, n) => `type ${n}`);
  const orders = [names, names.toReversed(), names, names.toReversed()];
  expect((await Promise.all(orders.map((order) => toClaim(db.instance().inbox, order)))).flat()).toEqual([]);
});

test('a store that copies a built-in one keeps its survey only if it also keeps its claim', () => {
  const claim: FullInboxStore['claim'] = (request) => db.inbox.claim({ ...request, consumer: 'tenant' });
  expect(completeInboxStore({ ...db.inbox })).toHaveProperty('surveyTypes');
  expect(completeInboxStore({ ...db.inbox, claim })).not.toHaveProperty('surveyTypes');
});

test('so does a proxy, although binding the methods hides where the survey comes from', () => {
  const claim: FullInboxStore['claim'] = (request) => db.inbox.claim({ ...request, consumer: 'tenant' });
  const proxy = new Proxy(db.inbox, {
    get: (store, name) => (name === 'claim' ? claim : Reflect.get(store, name)?.bind(store)),
  });
  expect(completeInboxStore(new Proxy(db.inbox, {}))).toHaveProperty('surveyTypes');
  expect(completeInboxStore(proxy)).not.toHaveProperty('surveyTypes');
});
