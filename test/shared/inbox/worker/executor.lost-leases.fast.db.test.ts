import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { hang, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { handlerOf, write } = handlingOn(db);
const { ask } = operatingOn(db);
const handle = handlerOf(db.inbox);

/** Another function claims what there is, and is killed. */
async function killed(): Promise<void> {
  expect((await db.inbox.claim(claimRequest())).messages).not.toEqual([]);
  await db.expireInboxLeases();
}

describe('a handler with onLeaseLost set to fail', () => {
  const onLeaseLost = 'fail';

  test('isn’t run for a message whose function was killed: it ends in Failed, and says why', async () => {
    await db.inbox.ingest([inboxRow({ externalMessageId: 'a' })]);
    await killed();
    await db.inbox.ingest([inboxRow({ externalMessageId: 'b' })]);
    expect(await handle(write, { onLeaseLost })).toMatchObject({ handled: 1, failed: 1 });
    expect(await db.effects.all()).toEqual(['b']);
    const [row] = await db.rows('inbox', { external_message_id: 'a' });
    expect(row).toMatchObject({
      state: 3,
      last_error: expect.stringMatching(/onLeaseLost.*lease expired before/),
    });
  });

  test('runs again after a requeue', async () => {
    await db.inbox.ingest([inboxRow({ externalMessageId: 'a' })]);
    await killed();
    await handle(write, { onLeaseLost });
    const [row] = await db.rows('inbox');
    await ask({ command: 'requeue', ids: [row?.id], dryRun: false });
    expect(await handle(write, { onLeaseLost })).toMatchObject({ handled: 1, failed: 0 });
    expect(await db.effects.all()).toEqual(['a']);
  });

  test('applies onFailedKey to the key of such a message', async () => {
    const keyed = (externalMessageId: string) => inboxRow({ externalMessageId, partitionKey: 'k' });
    await db.inbox.ingest([keyed('a'), keyed('b')]);
    await killed();
    expect(await handle(write, { onLeaseLost, onFailedKey: 'block' })).toMatchObject({ failed: 1 });
    expect(await db.effects.all()).toEqual([]);
    await db.clear();
    await db.inbox.ingest([keyed('a'), keyed('b')]);
    await killed();
    expect(await handle(write, { onLeaseLost, onFailedKey: 'skip' })).toMatchObject({ failed: 1 });
    expect(await db.effects.all()).toEqual(['b']);
  });

  test('does not run again after a timeout either', async () => {
    await db.inbox.ingest([inboxRow()]);
    const skip = stopClock();
    const slow = () => {
      skip(20_000);
      return hang();
    };
    const report = await handle(slow, { onLeaseLost });
    expect(report).toMatchObject({ claimed: 1, retried: 0, released: 0, failed: 1 });
    expect(await db.rows('inbox')).toMatchObject([
      {
        state: 3,
        last_error: expect.stringMatching(/onLeaseLost.*(did not finish within|ran out of time)/),
      },
    ]);
  });

  test('claims only as many as it runs at once, because a claimed message counts as started', async () => {
    await db.inbox.ingest([inboxRow(), inboxRow(), inboxRow()]);
    let most = 0;
    const looking = async () => {
      most = Math.max(most, await db.count('inbox', { state: 1 }));
    };
    expect(await handle(looking, { onLeaseLost, parallelism: 1 })).toMatchObject({ handled: 3 });
    expect(most).toBe(1);
  });

  test('still retries an ordinary error', async () => {
    await db.inbox.ingest([inboxRow()]);
    const failsFirst = async ({ attempt }: { readonly attempt: number }) => {
      if (attempt === 1) throw new Error('no');
    };
    expect(await handle(failsFirst, { onLeaseLost })).toMatchObject({ retried: 1, handled: 1 });
  });
});

test('by default a message that lost its lease is tried once more, even with no retries left', async () => {
  await db.inbox.ingest([inboxRow({ externalMessageId: 'a', maxRetries: 0 })]);
  await killed();
  expect(await handle(write)).toMatchObject({ handled: 1, failed: 0 });
  expect(await db.effects.all()).toEqual(['a']);
});
