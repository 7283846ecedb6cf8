import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DefineCase } from '../case.ts';
import {
  assertNoneDue,
  begin,
  claimIds,
  claimOnly,
  type FullInboxHarness,
  handle,
  inboxRow,
  inboxRows,
  ingestOne,
} from './harness.ts';

export function adding(it: DefineCase<FullInboxHarness>): void {
  const withAdd = it.with('add');

  withAdd(
    'promise 1: an added message exists only if its transaction commits',
    async ({ store, another }) => {
      const [kept, undone] = [inboxRow(), inboxRow({ partitionKey: 'k' })];
      const [first, second] = [await begin(store), await begin(store)];
      assert.deepEqual(await store.add(first, [kept]), [true]);
      assert.deepEqual(await store.add(second, [undone]), [true]);
      await assertNoneDue(another);
      await first.commit();
      await second.rollback();
      assert.deepEqual(await claimIds(another), [kept.externalMessageId]);
    },
  );

  withAdd('promise 4: adding a duplicate leaves the transaction usable', async (harness) => {
    const { store } = harness;
    const [ingested, fresh] = [await ingestOne(store), inboxRow()];
    const transaction = await begin(store);
    const again = { ...ingested, partitionKey: 'unused' };
    assert.deepEqual(await store.add(transaction, [again, fresh, fresh]), [false, true, false]);
    await harness.write(transaction.tx, 'after');
    await transaction.commit();
    assert.deepEqual(await harness.effects(), ['after']);
    assert.deepEqual(await claimIds(store), [ingested.externalMessageId, fresh.externalMessageId]);
  });

  withAdd(
    'promise 4: a duplicate with another type is told from one with another payload',
    async ({ store }) => {
      const row = await ingestOne(store);
      const transaction = await begin(store);
      const told: (boolean | undefined)[] = [];
      for (const again of [row, { ...row, payload: '"other"' }, { ...row, messageType: 'another.type' }]) {
        const added = await store.add(transaction, [again], {
          differs: (_, otherType) => told.push(otherType),
        });
        assert.deepEqual(added, [false]);
      }
      await transaction.commit();
      assert.deepEqual(told.map(Boolean), [false, true]);
    },
  );

  for (const ending of ['commit', 'rollback'] as const) {
    withAdd(
      `promise 4: a second add of a message waits until the first ends in a ${ending}`,
      async (harness) => {
        const { store, another } = harness;
        const row = inboxRow();
        const [first, second] = [await begin(store), await begin(another)];
        await store.add(first, [row]);
        const waiting = another.add(second, [row]);
        await sleep(50);
        await first[ending]();
        assert.deepEqual(await waiting, [ending === 'rollback']);
        await second.commit();
        assert.deepEqual(await claimIds(store), [row.externalMessageId]);
      },
    );
  }

  withAdd('promise 6: added messages of a key are handled in order', async (harness) => {
    const { store } = harness;
    const rows = inboxRows(5, { partitionKey: 'k' });
    for (const list of [rows.slice(0, 3), rows.slice(3)]) {
      const transaction = await begin(store);
      await store.add(transaction, list);
      await transaction.commit();
    }
    rows.push(await ingestOne(store, { partitionKey: 'k' }));
    for (const { externalMessageId } of rows) {
      const message = await claimOnly(store);
      assert.equal(message.externalMessageId, externalMessageId);
      await handle(harness, message);
    }
  });

  withAdd('promise 6: a handler can add the next message of its own key', async ({ store }) => {
    await ingestOne(store, { partitionKey: 'k' });
    const [message, next] = [await claimOnly(store), inboxRow({ partitionKey: 'k' })];
    const transaction = await begin(store);
    await store.add(transaction, [next]);
    assert.ok(await store.markProcessed(transaction, message));
    await transaction.commit();
    assert.deepEqual(await claimIds(store), [next.externalMessageId]);
  });
}
