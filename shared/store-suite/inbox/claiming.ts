import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { State } from '../../message/message.ts';
import {
  assertSameItems,
  assertSeconds,
  type DefineCase,
  LONG_MS,
  only,
  pluck,
  SHORT_MS,
  until,
} from '../case.ts';
import {
  assertNoneDue,
  claim,
  claimIds,
  claimOnly,
  externalIds,
  type FullInboxHarness,
  fail,
  handle,
  inboxRow,
  inboxRows,
  ingestNew,
  ingestOne,
  TYPE,
  tryHandle,
} from './harness.ts';

/** Claims: what they take, how they count attempts, and how they expire or are released. */
export function claiming(it: DefineCase<FullInboxHarness>): void {
  it('promise 7: a claim returns only messages of its type and consumer', async ({ store }) => {
    const placed = inboxRow();
    const others = [
      inboxRow({ messageType: 'Order.placed' }),
      inboxRow({ messageType: 'order.cancelled' }),
      inboxRow({ messageType: 'order.cancelled', partitionKey: 'k' }),
      inboxRow({ consumer: 'emails' }),
      inboxRow({ consumer: 'emails', partitionKey: 'k' }),
    ];
    await ingestNew(store, [...others, placed]);
    assert.deepEqual(await claimIds(store), [placed.externalMessageId]);
    const cancelled = (await claim(store, { messageType: 'order.cancelled' })).messages;
    assert.equal(cancelled.length, 2);
    assert.deepEqual(await claim(store, { messageType: 'order.shipped' }), {
      messages: [],
      alone: false,
      ended: 0,
      nextTypes: [],
    });
  });

  it('promise 7: a claim for one source skips other sources, keyed or not', async ({ store }) => {
    const sources = ['shop', 'Shop', 'outlet'];
    const rows = [null, 'k'].flatMap((partitionKey) =>
      sources.map((source) => inboxRow({ source, partitionKey })),
    );
    await ingestNew(store, rows);
    const of = (source: string) => externalIds(rows.filter((row) => row.source === source));
    for (const source of ['outlet', 'Shop']) {
      const { messages } = await claim(store, { source });
      assertSameItems(externalIds(messages), of(source));
      await assertNoneDue(store, { source });
    }
    assertSameItems(await claimIds(store), of('shop'));
  });

  it('promise 7: a claim is bounded by count and by bytes, but returns at least one message', async (harness) => {
    const { store } = harness;
    // Two bytes each in UTF-8: counted as characters, four would fit.
    const rows = await ingestNew(store, inboxRows(6, { payload: 'ß'.repeat(500) }));
    assert.deepEqual(await claimIds(store, { maxBytes: 2500 }), externalIds(rows.slice(0, 2)));
    assert.deepEqual(await claimIds(store, { maxBytes: 10 }), externalIds(rows.slice(2, 3)));
    assert.equal((await claim(store, { limit: 2 })).messages.length, 2);
    assert.equal((await claim(store)).messages.length, 1);
  });

  it('promise 7: unkeyed messages are claimed in order of arrival', async ({ store }) => {
    const rows = inboxRows(20);
    for (const row of rows) await ingestNew(store, [row]);
    const claimed: string[] = [];
    while (claimed.length < 20) claimed.push(...(await claimIds(store, { limit: 5 })));
    assert.deepEqual(claimed, externalIds(rows));
  });

  it('promise 5: concurrent claims never share a message or a token', async ({ store, another }) => {
    await ingestNew(
      store,
      Array.from({ length: 60 }, (_, n) => inboxRow({ partitionKey: n % 2 ? `k${n}` : null })),
    );
    const claims = await Promise.all(
      Array.from({ length: 8 }, (_, n) => claim(n % 2 ? store : another, { limit: 10 })),
    );
    const messages = claims.flatMap((result) => result.messages);
    assert.equal(new Set(externalIds(messages)).size, messages.length, 'a message was claimed twice');
    assert.equal(new Set(pluck(messages, 'lockToken')).size, messages.length);
  });

  it('promise 4: a claim counts an attempt, even if its lease is lost', async (harness) => {
    const { store, another, inspect } = harness;
    const row = await ingestOne(store);
    assert.equal((await claimOnly(store, { leaseMs: SHORT_MS })).attempt, 1);
    const again = await until('the lease runs out', async () => (await claim(another)).messages[0]);
    assert.equal(again.attempt, 2);
    await handle(harness, again);
    assert.equal((await inspect(row))?.state, State.Processed);
  });

  it('promise 4: messages whose lease expired are claimed first, one at a time', async (harness) => {
    const { store } = harness;
    const lost = await ingestNew(store, inboxRows(3));
    assert.equal((await claim(store, { leaseMs: SHORT_MS })).messages.length, 3);
    await sleep(SHORT_MS + 30);
    const fresh = await ingestNew(store, inboxRows(3));
    const alone: string[] = [];
    for (let n = 0; n < 3; n++) {
      const result = await claim(store);
      assert.equal(result.alone, true);
      const message = only(result.messages);
      alone.push(message.externalMessageId);
      await handle(harness, message);
    }
    assertSameItems(alone, externalIds(lost));
    const rest = await claim(store);
    assert.equal(rest.alone, false);
    assertSameItems(externalIds(rest.messages), externalIds(fresh));
  });

  it('promise 7: a message that keeps killing its function ends in Failed, and spares its batch', async (harness) => {
    const { store, inspect } = harness;
    const killer = inboxRow({ maxRetries: 2 });
    const mates = inboxRows(3, { maxRetries: 100 });
    await ingestNew(store, [...mates.slice(0, 1), killer, ...mates.slice(1)]);
    const attempts: number[] = [];
    let ended = 0;
    async function invoke(): Promise<boolean> {
      const result = await claim(store, { leaseMs: 200 });
      ended += result.ended;
      const killed = result.messages.find((m) => m.externalMessageId === killer.externalMessageId);
      if (killed) {
        // The function dies and takes its whole batch with it.
        attempts.push(killed.attempt);
        await sleep(210);
      } else {
        for (const message of result.messages) await tryHandle(harness, message);
      }
      return (await inspect(killer))?.state === State.Failed;
    }
    await until('the message is Failed', invoke, 15_000);
    assert.equal(ended, 1);
    assert.deepEqual(attempts, [1, 2, 3]);
    assert.match((await inspect(killer))?.lastError ?? '', /lease/);
    await until('its batch-mates are handled', async () => {
      for (const message of (await claim(store)).messages) await handle(harness, message);
      return (await harness.effects()).length >= 3;
    });
    assertSameItems(await harness.effects(), externalIds(mates));
  });

  it('promise 3: a released message is due at once, and gets its attempt back', async (harness) => {
    const { store, another, inspect } = harness;
    const rows = await ingestNew(store, [inboxRow(), inboxRow({ partitionKey: 'k' })]);
    for (let round = 0; round < 3; round++) {
      const { messages } = await claim(round % 2 ? store : another);
      assert.deepEqual(pluck(messages, 'attempt'), [1, 1]);
      const result = await store.release(messages);
      assertSameItems(result.settled, pluck(messages, 'rowId'));
      assert.deepEqual([result.ended, result.lost], [[], []]);
    }
    for (const row of rows) assert.equal((await inspect(row))?.state, State.Pending);
  });

  it('promise 5: a release after a lost lease changes nothing, and reports the loss', async (harness) => {
    const { store, another } = harness;
    await ingestOne(store);
    const { messages: old } = await claim(store, { leaseMs: SHORT_MS });
    await sleep(SHORT_MS + 30);
    assert.deepEqual((await store.release(old)).lost, [only(old).rowId], 'it has run out');
    const again = await until('it is claimed again', async () => (await claim(another)).messages[0]);
    const late = await store.release(old);
    assert.deepEqual([late.settled, late.lost], [[], [only(old).rowId]]);
    assert.deepEqual((await claim(store)).messages, [], 'the new holder’s claim stands');
    assert.equal(again.attempt, 2);
  });

  it.with('markEnded')(
    'promise 7: the claim that gives up on a message reports its failure',
    async ({ store }) => {
      const [row] = await ingestNew(store, [inboxRow({ maxRetries: 0 })]);
      const result = await until('the message is given up', async () => {
        const claimed = await claim(store, { leaseMs: SHORT_MS });
        return claimed.ended > 0 && claimed;
      });
      assert.equal(result.exhausted?.message.externalMessageId, row?.externalMessageId);
    },
  );

  it.with('renew')(
    'promise 5: a renewal moves the end of a lease and of its key, but only for the holder',
    async (harness) => {
      const { store, another } = harness;
      for (const partitionKey of [null, 'k']) {
        await ingestOne(store, { partitionKey });
        const old = await claimOnly(store);
        // Shortening the lease shows the effect without a race against the clock.
        await store.renew([old], SHORT_MS);
        await sleep(SHORT_MS + 30);
        await store.renew([old], LONG_MS);
        const again = await until('it is claimed again', async () => (await claim(another)).messages[0]);
        // A store need not report what it skipped, but a report must be right.
        assert.deepEqual((await store.renew([old], 0)) ?? [old.rowId], [old.rowId]);
        assert.deepEqual((await another.renew([again], LONG_MS)) ?? [], []);
        await assertNoneDue(store);
        await handle(harness, again, another);
      }
    },
  );

  it('promise 7: a paused type is not claimed until it is resumed', async ({ store, pause, resume }) => {
    const rows = [inboxRow(), inboxRow({ partitionKey: 'k' })];
    await ingestNew(store, [...rows, inboxRow({ messageType: 'order.cancelled' })]);
    await pause('', TYPE);
    await assertNoneDue(store);
    assert.equal((await claim(store, { messageType: 'order.cancelled' })).messages.length, 1);
    await resume('', TYPE);
    assert.equal((await claim(store)).messages.length, 2);
  });

  it('promise 7: the next due time covers retries and expiring leases', async ({ store }) => {
    const request = { consumer: '', messageType: TYPE };
    assert.equal(await store.secondsToNextDue(request), undefined);
    await ingestNew(store, [inboxRow(), inboxRow({ partitionKey: 'k' })]);
    const { messages } = await claim(store, { leaseMs: LONG_MS });
    assertSeconds(await store.secondsToNextDue(request), LONG_MS / 1000 - 20, LONG_MS / 1000);
    for (const message of messages) await fail(store, message, message.partitionKey === null ? 40 : 20);
    assertSeconds(await store.secondsToNextDue(request), 5, 20);
    assert.equal(await store.secondsToNextDue({ ...request, messageType: 'order.cancelled' }), undefined);
  });
}
