import { afterAll, describe, expect, test, vi } from 'vitest';
import { MemoryInboxStore } from '../../../../shared/store-suite/memory/inbox-store.ts';
import { InboxTables } from '../../../../shared/store-suite/memory/inbox-tables.ts';
import { engine } from '../../../support/engine/engine.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

const stores = {
  'the engine': async () => {
    await db.clear();
    return db.inbox;
  },
  memory: async () => new MemoryInboxStore(new InboxTables()),
};

describe.each(Object.entries(stores))('a claim of several messages per key, on %s', (_, open) => {
  /** The first letter of a name is its key. */
  async function holding(names: string) {
    const store = await open();
    const rows = names.split(' ').map((name) => ({ externalMessageId: name, partitionKey: name[0] }));
    await store.ingest(rows.map((row) => inboxRow({ ...row, payload: '12345' })));
    const claim = async (request = {}) =>
      (await store.claim(claimRequest({ perKey: 10, ...request }))).messages;
    return { store, claim };
  }
  const namesOf = (messages) => messages.map(({ externalMessageId }) => externalMessageId).sort();

  test.each([
    [{ perKey: 2 }, ['a1', 'a2', 'b1', 'b2']],
    [{ limit: 5 }, ['a1', 'a2', 'a3', 'b1', 'b2']],
    [{ perKey: undefined }, ['a1', 'b1']],
  ])('takes from the keys in turn, within %o', async (request, expected) => {
    const { claim } = await holding('a1 a2 a3 a4 b1 b2 b3');
    expect(namesOf(await claim(request))).toEqual(expected);
  });

  test('takes the front of a key when bytes run out', async () => {
    const { claim } = await holding('a1 a2 a3 a4 a5 a6');
    const names = namesOf(await claim({ maxBytes: 20 }));
    expect(
      [
        ['a1', 'a2'],
        ['a1', 'a2', 'a3', 'a4'],
      ],
      'a character takes two bytes on SQL Server',
    ).toContainEqual(names);
  });

  test('counts an attempt for each, and says which are followed', async () => {
    const { claim } = await holding('a1 a2 a3');
    expect((await claim()).map(({ attempt, followed }) => [attempt, followed])).toEqual([
      [1, true],
      [1, true],
      [1, undefined],
    ]);
  });

  test('leaves the key leased until its last message is settled', async () => {
    const { store, claim } = await holding('a1 a2 a3');
    const [first, ...rest] = await claim();
    await store.release([first]);
    expect(await claim()).toEqual([]);
    await store.release(rest);
    expect(namesOf(await claim())).toEqual(['a1', 'a2', 'a3']);
  });

  test('stops before a message that has failed, and takes nothing behind it', async () => {
    const { store, claim } = await holding('a1 a2 a3 a4');
    const [first, second, third, fourth] = await claim();
    await store.markFailed([{ message: third, reason: 'no', retryInSeconds: 0 }], claimRequest());
    await store.release([first, second, fourth]);
    const front = await claim();
    expect(namesOf(front)).toEqual(['a1', 'a2']);
    const rejected = front.map((message) => ({ message, reason: 'no', retryInSeconds: undefined }));
    await store.markFailed(rejected, { onFailedKey: 'skip' });
    expect(await claim({ onFailedKey: 'skip' })).toMatchObject([
      { externalMessageId: 'a3', failedBefore: true },
    ]);
  });
});

test('beside a busy key, a batch handler looks for messages without a key less often, but within a second', async () => {
  const store = db.instance().inbox;
  await db.clear();
  await store.ingest(Array.from({ length: 2 }, () => inboxRow({ partitionKey: 'k' })));
  // A rest is a multiple of the look before it, so the clock has to move while a claim runs.
  let now = performance.now();
  let stepMs = 0;
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => {
    now += stepMs;
    return now;
  });
  const keysClaimed = async (step = 0) => {
    stepMs = step;
    const { messages } = await store.claim(claimRequest({ perKey: 2 }));
    stepMs = 0;
    await store.release(messages);
    return new Set(messages.map(({ partitionKey }) => partitionKey));
  };
  await keysClaimed();
  await keysClaimed(10);
  await store.ingest([inboxRow()]);
  expect(await keysClaimed()).toEqual(new Set(['k']));
  now += 1_000;
  expect(await keysClaimed()).toEqual(new Set(['k', null]));
});
