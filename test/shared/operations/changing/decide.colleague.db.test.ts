/** A colleague's command lands between the read and the write of another. */
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { seeded } from '../../../../local/demo/random.ts';
import { State } from '../../../../shared/message/message.ts';
import { operate } from '../../../../shared/operations/operate.ts';
import { pagesOf } from '../../../../shared/operations/requests/pages.ts';
import { engine } from '../../../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../../../support/engine/operations.ts';
import { until } from '../../../support/until.ts';
import { keyedBacklog } from './keyed-backlog.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
const { ask } = operatingOn(db);
const discard = { command: 'discard', reason: 'junk' } as const;

describe.each(['outbox', 'inbox'] as const)('in the %s', (box) => {
  test('a discard goes on with a key whose last message a colleague has just discarded', async () => {
    const backlog = keyedBacklog(db, box, seeded(1));
    const entries = await backlog.addStuck(1, 6);
    const colleague = [() => ask({ ...discard, by: 'ada', ids: [entries.at(-1).id] })];
    async function locate(ids: readonly string[]) {
      const rows = await db.operations[box].locate(ids);
      await colleague.pop()?.();
      return rows;
    }
    const operations = { ...db.operations, [box]: { ...db.operations[box], locate } };
    const request = { ...discard, by: 'bob', all: true, ...backlog.lane, state: 'pending', limit: 2 };

    const pages = await Array.fromAsync(pagesOf((after) => operate(operations, { ...request, after })));

    expect(pages.flatMap(({ refused }) => refused.map(({ reason }) => reason))).toEqual([
      'The message has already been discarded.',
    ]);
    expect(await db.count(box, { state: State.Discarded })).toBe(entries.length);
  });

  test("a new payload changes nothing in a message that a colleague's open transaction discards", async () => {
    const id = await db.insert(box, failedColumns({ payload: '"old"' }));
    const { tx, commit, rollback } = await db.begin();
    onTestFinished(rollback);
    await db.within(tx).update(box, { state: State.Discarded }, { id });

    let hasEnded = false;
    const answer = ask({
      command: 'requeue',
      ids: [id],
      payload: '"new"',
      by: 'bob',
      reason: 'fixed',
    }).finally(() => {
      hasEnded = true;
    });
    await until(async () => hasEnded || (await db.waiting()) > 0, Boolean);
    await commit();

    expect((await answer).changed).toEqual([]);
    expect(await db.rows(box)).toMatchObject([{ id, state: State.Discarded, payload: '"old"' }]);
  });
});
