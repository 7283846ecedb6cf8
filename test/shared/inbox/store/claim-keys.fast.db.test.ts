import { afterAll, assert, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { claimRequest, inboxRow, limits } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

const keyed = (id: string, partitionKey: string | null) => inboxRow({ externalMessageId: id, partitionKey });
const idsOf = ({ messages }) => messages.map(({ externalMessageId }) => externalMessageId);
const waiting = (count: number) => until(db.waiting, (now) => now === count);

describe('a key that adds keep locked', () => {
  const patient = claimRequest({ waitMs: 60_000 });

  /** An application's transaction that adds a message to the key, and stays open. */
  async function adding(id: string) {
    const transaction = await db.inbox.begin({ ...limits, lockMs: 60_000, statementMs: 60_000 });
    onTestFinished(() => transaction.rollback());
    return { added: db.inbox.add(transaction, [keyed(id, 'hot')]), commit: () => transaction.commit() };
  }

  beforeEach(() => db.inbox.ingest([keyed('head', 'hot')]).then(() => undefined));

  it('is claimed between two adds that overlap', async () => {
    const first = await adding('first');
    await first.added;
    const claim = db.instance().inbox.claim(patient);
    await waiting(1);
    const second = await adding('second');
    await waiting(2);
    await first.commit();
    await second.added;
    await second.commit();
    expect(idsOf(await claim)).toEqual(['head']);
  });

  it('gets its turn although other messages keep coming', async () => {
    const { inbox } = db.instance();
    const add = await adding('first');
    await add.added;
    await db.inbox.ingest([keyed('other', 'calm')]);
    expect(idsOf(await inbox.claim(patient))).toEqual(['other']);

    await db.inbox.ingest([keyed('unkeyed', null)]);
    const claim = inbox.claim(patient);
    await waiting(1);
    // The claim holds nothing while it waits.
    expect(await db.count('inbox', { external_message_id: 'unkeyed', state: 0 })).toBe(1);
    await add.commit();
    expect(await claim).toMatchObject({ messages: [{ externalMessageId: 'head' }], more: true });
  });

  it('is left alone after a short wait, which is no outage', async () => {
    await (await adding('first')).added;
    await db.inbox.ingest([keyed('other', 'calm')]);
    const { handlerOf, write } = handlingOn(db);
    const report = await handlerOf(db.instance().inbox)(write, { deadline: Deadline.in(60_000) });
    expect(report).toMatchObject({ handled: 1, retried: 0, unavailable: undefined });
  });

  it.each([
    [60_000, 1_000],
    [5_000, 500],
  ])('is waited for by a worker with %i ms left, for a second or a tenth of that', async (ms, waitMs) => {
    const { inbox } = db.instance();
    const claim = vi.fn(inbox.claim);
    const { handlerOf, write } = handlingOn(db);
    const deadline = { remainingMs: () => ms } as Deadline;
    await handlerOf({ ...inbox, claim })(write, { deadline, marginMs: 0, leaseMs: 900_000 });
    expect(claim.mock.calls[0][0]).toMatchObject({ waitMs });
  });

  it('is not claimed if its type was throttled before the wait', async () => {
    const { inbox } = db.instance();
    const add = await adding('first');
    await add.added;
    await inbox.claim(claimRequest());
    await db.inbox.throttle(patient, { seconds: 3_600, reason: 'quota' });
    await add.commit();
    expect(idsOf(await inbox.claim(patient))).toEqual([]);
  });
});

describe('a message whose row another session has locked', () => {
  async function lock(id: string) {
    const held = await db.hold('inbox', { external_message_id: id });
    onTestFinished(held.release);
    return held;
  }

  it.each([1, 10])('holds up only its own key, in claims of %i', async (batchSize) => {
    const others = Array.from({ length: 12 }, (_, n) => keyed(`m${n}`, `k${n}`));
    await db.inbox.ingest([
      keyed('a1', 'a'),
      keyed('a2', 'a'),
      keyed('b1', 'b'),
      keyed('c1', 'c'),
      ...others,
    ]);
    const locks = [await lock('a1'), await lock('b1'), await lock('c1')];
    const { handlerOf, write } = handlingOn(db);
    const run = () => handlerOf(db.instance().inbox)(write, { batchSize, deadline: Deadline.in(60_000) });
    expect(await run()).toMatchObject({ handled: 12, retried: 0, unavailable: undefined });

    for (const { release } of locks) await release();
    expect(await run()).toMatchObject({ handled: 4 });
  });

  it('ends the run of its key in a batch, so that no later message passes it', async () => {
    await db.inbox.ingest(['a1', 'a2', 'a3', 'a4', 'b1', 'b2', 'b3'].map((id) => keyed(id, id.slice(0, 1))));
    await lock('a3');
    const claim = await db.instance().inbox.claim(claimRequest({ perKey: 10 }));
    expect(idsOf(claim).toSorted()).toEqual(['a1', 'a2', 'b1', 'b2', 'b3']);
  });
});

describe('after a kill', () => {
  it.each([1, 2])('each message leases only a few keys, with %i per key', async (perKey) => {
    const KEYS = 30;
    const rows = Array.from({ length: KEYS * perKey }, (_, n) =>
      keyed(`m${n}`, `k${Math.floor(n / perKey)}`),
    );
    await db.inbox.ingest(rows);
    const request = claimRequest({ limit: KEYS });
    await db.instance().inbox.claim(request);
    await db.expireInboxLeases();
    const { inbox } = db.instance();
    const handleNext = async () => {
      const { messages } = await inbox.claim(request);
      assert(messages.length > 0);
      assert(await inbox.commitProcessed?.(await inbox.begin(limits), messages));
    };
    await handleNext();

    // A key that is leased and given back loses its token. So these show how far each claim reaches.
    const lock_token = crypto.randomUUID();
    await db.update('keys', { lock_token });
    for (let claims = 0; claims < 4; claims++) await handleNext();
    expect(await db.count('keys', { lock_token })).toBeGreaterThan(KEYS - 10);
  });

  it('a claim takes all that is due again once the lost messages have run', async () => {
    await db.inbox.ingest([keyed('lost', 'lost')]);
    await db.instance().inbox.claim(claimRequest());
    await db.expireInboxLeases();
    await db.inbox.ingest(Array.from({ length: 20 }, (_, n) => keyed(`m${n}`, `k${n}`)));
    const { inbox } = db.instance();
    expect(await inbox.claim(claimRequest())).toMatchObject({ alone: true });
    expect((await inbox.claim(claimRequest())).messages).toHaveLength(20);
  });
});
