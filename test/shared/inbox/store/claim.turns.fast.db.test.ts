import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { engine } from '../../../support/engine/engine.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

describe.each([
  ['without keys', false],
  ['with keys', true],
])('%s', (_, keyed) => {
  const add = (...ids: string[]) =>
    db.inbox.ingest(ids.map((id) => inboxRow({ externalMessageId: id, partitionKey: keyed ? id : null })));

  /** Claims in one process, and returns the ids. Each poll is then due again, and the others stay leased. */
  function claimer(size: object) {
    const { inbox } = db.instance();
    const request = claimRequest(size);
    return async () => {
      const { messages } = await inbox.claim(request);
      for (const message of messages.filter(({ externalMessageId }) => externalMessageId.startsWith('poll')))
        await inbox.markFailed([{ message, reason: 'not yet', retryInSeconds: 0, refund: true }], request);
      return messages.map(({ externalMessageId }) => externalMessageId);
    };
  }

  it.each([
    ['its limit', { limit: 1 }],
    ['its bytes', { maxBytes: 1 }],
    ['a batch', { limit: 1, perKey: 50 }],
  ])('a poll and new messages take turns in a claim that %s keeps to one', async (_, size) => {
    await add('poll', 'a', 'b');
    const claim = claimer(size);
    for (const id of ['poll', 'poll', 'a', 'poll', 'b', 'poll', 'poll']) expect(await claim()).toEqual([id]);
  });

  it('each poll keeps its turn while new messages take a part of every claim', async () => {
    const polls = ['poll 1', 'poll 2', 'poll 3'];
    await add(...polls);
    const claim = claimer({ limit: 3 });
    await claim();
    await claim();
    const taken = new Set();
    for (const id of ['a', 'b']) {
      await add(id);
      for (const each of await claim()) taken.add(each);
    }
    expect(taken).toEqual(new Set([...polls, 'a', 'b']));
  });
});
