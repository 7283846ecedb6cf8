import assert from 'node:assert/strict';
import { State } from '../../message/message.ts';
import { assertFields, assertSameItems, type DefineCase, only, pluck, SHORT_MS, until } from '../case.ts';
import { AWKWARD_FIELDS } from '../rows.ts';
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
} from './harness.ts';

/** Ingest stores each identity once, compares it exactly and keeps the text unchanged. */
export function ingesting(it: DefineCase<FullInboxHarness>): void {
  it('promise 2: a batch is stored, and its results keep its order', async ({ store }) => {
    const rows = inboxRows(30);
    await ingestNew(store, rows.slice(10, 20));
    const results = await store.ingest(rows);
    assert.deepEqual(
      pluck(results, 'added'),
      rows.map((_, n) => n < 10 || n >= 20),
    );
    assert.equal((await claim(store)).messages.length, 30);
    assert.deepEqual(await store.ingest([]), []);
  });

  it('promise 2: a message that appears twice in one batch is stored once', async ({ store }) => {
    const [row, other] = [inboxRow(), inboxRow()];
    const results = await store.ingest([row, other, row, { ...row, payload: '{"other":1}' }]);
    assert.deepEqual(pluck(results, 'added'), [true, true, false, false]);
    assert.deepEqual(pluck(results, 'differs'), [false, false, false, true]);
    const { messages } = await claim(store);
    assertSameItems(externalIds(messages), externalIds([row, other]));
    assert.equal(messages.find((m) => m.externalMessageId === row.externalMessageId)?.payload, row.payload);
  });

  it('promise 2: a duplicate leaves the stored message untouched, in any state', async (harness) => {
    const { store, inspect } = harness;
    const [pending, processed, failed] = [inboxRow(), inboxRow(), inboxRow()];
    await ingestNew(store, [processed, failed]);
    for (const message of (await claim(store)).messages) {
      if (message.externalMessageId === failed.externalMessageId) await fail(store, message, undefined);
      else await handle(harness, message);
    }
    await ingestNew(store, [pending]);
    const rows = [pending, processed, failed];
    const before = await Promise.all(rows.map(inspect));
    assert.deepEqual(
      before.map((row) => row?.state),
      [0, 2, 3],
    );
    const results = await store.ingest([pending, { ...processed, payload: '"other"' }, failed]);
    assert.deepEqual(pluck(results, 'added'), [false, false, false]);
    assert.deepEqual(pluck(results, 'differs'), [false, true, false]);
    assert.deepEqual(await Promise.all(rows.map(inspect)), before);
  });

  it.with('differsFromReceipt')(
    'promise 2: a duplicate with another type is flagged, in the same batch or a later one',
    async (harness) => {
      const { store } = harness;
      const row = inboxRow();
      const retyped = { ...row, messageType: 'another.type' };
      const differs = { added: false, differs: true };
      assert.deepEqual((await store.ingest([row, retyped]))[1], differs);
      assert.deepEqual(await store.ingest([retyped]), [differs]);
    },
  );

  it('promise 2: ids are compared exactly, including case, spaces and Unicode composition', async (harness) => {
    const { store } = harness;
    const ids = ['abc', 'ABC', 'Abc', 'abc ', ' abc', 'abc\t', '\u00e9', 'e\u0301', 'ß', 'ss', '0', '00'];
    await ingestNew(
      store,
      ids.map((externalMessageId) => inboxRow({ externalMessageId })),
    );
    assertSameItems(await claimIds(store), ids);
  });

  it('promise 2: the source is part of the identity, and is compared exactly', async ({ store }) => {
    const row = inboxRow();
    await ingestNew(store, [row, { ...row, source: 'Shop' }, { ...row, source: 'shop ' }]);
    assert.equal(only(await store.ingest([{ ...row, source: 'Shop' }])).added, false);
    assert.equal((await claim(store)).messages.length, 3);
  });

  it('promise 2: each consumer gets its own copy of an event', async ({ store }) => {
    const row = inboxRow();
    await ingestNew(store, [row, { ...row, consumer: 'invoicing' }, { ...row, consumer: 'emails' }]);
    assert.equal(only(await store.ingest([{ ...row, consumer: 'emails' }])).added, false);
    for (const consumer of ['', 'invoicing', 'emails']) {
      const message = await claimOnly(store, { consumer });
      assert.equal(message.consumer, consumer);
    }
  });

  it('promise 2: concurrent ingests of the same messages all succeed, and store each once', async (harness) => {
    const { store, another } = harness;
    const rows = Array.from({ length: 12 }, (_, n) => inboxRow({ partitionKey: n % 3 ? `k${n % 4}` : null }));
    const batches = Array.from({ length: 6 }, (_, n) => (n % 2 ? rows.toReversed() : rows));
    const results = await Promise.all(batches.map((batch, n) => (n % 2 ? store : another).ingest(batch)));
    const added = results.flat().filter((result) => result.added);
    assert.equal(added.length, rows.length, 'each is added by one of them');
  });

  it('promise 1: a claim returns exactly what was ingested', async ({ store }) => {
    const row = inboxRow(AWKWARD_FIELDS);
    const plain = inboxRow({ payload: 'no json at all' });
    await ingestNew(store, [row, plain]);
    const { messages } = await claim(store);
    const message = messages.find((m) => m.externalMessageId === row.externalMessageId);
    assert.ok(message);
    const { rowId, lockToken, createdAt, sequence, ...claimed } = message;
    const { failedReason, ...ingested } = row;
    assert.deepEqual({ ...claimed, headers: { ...claimed.headers } }, { ...ingested, attempt: 1 });
    assert.match(createdAt, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d/);
    const other = messages.find((m) => m.externalMessageId === plain.externalMessageId);
    assert.equal(other?.payload, 'no json at all');
    assert.deepEqual({ ...other.headers }, {});
  });

  it('promise 7: an unreadable record is stored as Failed, with its reason', async (harness) => {
    const { store, inspect, requeue } = harness;
    const row = await ingestOne(store, { failedReason: 'the body is no envelope', payload: '<xml/>' });
    assertFields(await inspect(row), {
      state: State.Failed,
      lastError: 'the body is no envelope',
      ended: true,
    });
    await assertNoneDue(store);
    await requeue(row);
    const message = await claimOnly(store);
    assert.equal(message.attempt, 1);
    await handle(harness, message);
  });

  it('promise 7: a foreign row is due even if its clock runs ahead, and keeps its retry limit', async (harness) => {
    const { store, insertForeignRow, inspect } = harness;
    const row = inboxRow({ maxRetries: 3 });
    await insertForeignRow({ ...row, state: 0, createdInSeconds: 300 });
    const message = await claimOnly(store);
    assertFields(message, { externalMessageId: row.externalMessageId, maxRetries: 3 });
    await handle(harness, message);
    assert.equal((await inspect(row))?.state, State.Processed);
    assert.equal(only(await store.ingest([row])).added, false, 'ingest sees it as a duplicate');
  });

  it('promise 5: a foreign claim is respected until it expires', async ({ store, insertForeignRow }) => {
    const [running, short] = [inboxRow(), inboxRow()];
    await insertForeignRow({ ...running, state: 1, lockedForMs: 60_000 });
    await insertForeignRow({ ...short, state: 1, lockedForMs: SHORT_MS });
    const { messages, alone } = await until('the claim runs out', async () => {
      const result = await claim(store);
      return result.messages.length > 0 && result;
    });
    assert.deepEqual(externalIds(messages), [short.externalMessageId]);
    assert.equal(alone, true);
  });
}
