/** The real statements, with slices of a few rows. */
import { afterAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { seeded } from '../../../../local/demo/random.ts';
import { State } from '../../../../shared/message/message.ts';
import { operate } from '../../../../shared/operations/operate.ts';
import type { Operations } from '../../../../shared/operations/port/port.ts';
import { pagesOf } from '../../../../shared/operations/requests/pages.ts';
import { groupId, patternOf } from '../../../../shared/operations/wording/reasons.ts';
import { stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { failedColumns } from '../../../support/engine/operations.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { keyedBacklog } from '../changing/keyed-backlog.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

/** @param ms how long each slice takes */
function inSlices(ms = 0) {
  const skip = stopClock();
  const lastOfPage = vi.fn<Operations['lastOfPage']>(async (query) => {
    skip(ms);
    return await db.operations.lastOfPage({ ...query, limit: 7 });
  });
  const ask = (request: object) => operate({ ...db.operations, lastOfPage }, request);
  const pages = (request: object) => Array.fromAsync(pagesOf((after) => ask({ ...request, after })));
  return { ask, pages, lastOfPage };
}

const idsOf = (messages) => messages.map(({ id }) => id);

describe.each(['outbox', 'inbox'] as const)('in the %s', (box) => {
  const discard = { command: 'discard', all: true, dryRun: true, by: 'ada', reason: 'junk', limit: 9 };

  it.each([
    ['pending', 'addStuck', 0],
    ['failed', 'addSkipped', 0],
    ['pending', 'addStuck', 6000],
  ] as const)(
    'a discard of %s messages goes from the back, across slices (%s, %i ms)',
    async (state, add, ms) => {
      const backlog = keyedBacklog(db, box, seeded(1));
      const entries = await backlog[add](5, 12);
      const { pages, lastOfPage } = inSlices(ms);
      const answers = await pages({ ...discard, ...backlog.lane, state });
      expect(answers.flatMap(({ changed }) => idsOf(changed))).toEqual(idsOf(entries).reverse());
      expect(lastOfPage).toHaveBeenCalledTimes(9);
      expect(answers[0].changed).toHaveLength(ms > 0 ? 0 : 9);
    },
  );

  it('a rare group among skipped messages takes one request, and not one for each page', async () => {
    const backlog = keyedBacklog(db, box, seeded(1));
    const [first] = await backlog.addSkipped(5, 12);
    await db.update(box, { last_error: 'rare' }, { id: first.id });
    const group = groupId(patternOf('rare'));
    const answers = await inSlices().pages({ ...discard, ...backlog.lane, group });
    expect(answers).toMatchObject([{ changed: [{ id: first.id }] }]);
  });

  it('a process that has not seen the cursor goes on where the other has stopped', async () => {
    const backlog = keyedBacklog(db, box, seeded(1));
    const entries = await backlog.addStuck(5, 6);
    await db.update(box, { sequence: null }, { partition_key: 'stuck0' });
    const { ask } = inSlices();
    const request = { ...discard, ...backlog.lane, state: 'pending', limit: 4 };
    const found: string[] = [];
    for await (const page of pagesOf(async (after) => {
      // The first answer takes the kept ids with it.
      await ask({ ...request, after });
      return await ask({ ...request, after });
    }))
      found.push(...idsOf(page.changed));
    expect(found.toSorted()).toEqual(idsOf(entries).sort());
  });

  it.each([
    ['pending', 'newest', {}],
    ['failed', 'id', failedColumns()],
    ['processed', 'oldest', { state: State.Processed, processed_at_utc: secondsFromNow(-60) }],
    ['discarded', 'newest', failedColumns({ state: State.Discarded })],
  ])(
    'a list of %s messages finds a rare correlation id or tenant, a few slices at a time',
    async (state, order, columns) => {
      const rows = Array.from({ length: 60 }, (_, at) => ({
        ...columns,
        id: crypto.randomUUID(),
        correlation_id: at % 20 === 0 ? 'rare' : 'usual',
        tenant: at % 20 === 0 ? 'rare' : null,
      }));
      await db.insertMany(box, rows);
      const rare = rows.filter((row) => row.correlation_id === 'rare');
      for (const filter of [{ correlationId: 'rare' }, { tenant: 'rare' }]) {
        const answers = await inSlices(3000).pages({ command: 'list', box, state, order, ...filter });
        expect(answers.flatMap(({ messages }) => idsOf(messages)).sort()).toEqual(idsOf(rare).sort());
        expect(answers).toHaveLength(5);
      }
    },
  );
});
