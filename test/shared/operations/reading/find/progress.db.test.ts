import { expect, it, vi } from 'vitest';
import { pagesOf } from '../../../../../shared/operations/requests/pages.ts';
import type { Box, FindResponse } from '../../../../../shared/operations/responses/index.ts';
import { daysAgo, secondsFromNow } from '../../../../support/engine/values.ts';
import { ADDRESS, erasing, payload } from '../../changing/erase/world.ts';

const { db, ask } = await erasing();
const boxes = ['inbox', 'outbox'] as const;
const processed = { state: 2, processed_at_utc: secondsFromNow(0) };
const failed = { ...processed, state: 3, last_error: 'it threw' };
const discarded = { ...failed, state: 4 };

/** Three pages of jobs that wait for tomorrow. */
function addBacklog(box: Box): Promise<void> {
  return db.insertMany(box, Array(2500).fill({ next_attempt_at_utc: daysAgo(-1) }));
}

function pages(request: object = {}): Promise<FindResponse[]> {
  return Array.fromAsync(
    pagesOf((after) => ask({ command: 'find', containing: ADDRESS, ...request, after })),
  );
}

const idsIn = (all: readonly FindResponse[]) => all.flatMap(({ messages }) => messages.map(({ id }) => id));

/** Runs a whole search, and calls `change` once it has read this many pages. Undefined if it has fewer pages. */
async function foundDespite(afterPages: number, change: () => Promise<unknown>) {
  const scan = db.operations.scan.bind(db.operations);
  let read = 0;
  using _ = vi.spyOn(db.operations, 'scan').mockImplementation(async (query) => {
    const rows = await scan(query);
    if (++read === afterPages) await change();
    return rows;
  });
  const ids = idsIn(await pages());
  return read < afterPages ? undefined : ids;
}

it.for([processed, failed])('reports a recent match before it has read a backlog (%#)', async (columns) => {
  await addBacklog('inbox');
  await db.insert('inbox', { payload, created_at_utc: daysAgo(9) });
  const recent = await db.insert('inbox', { ...columns, payload });
  const first = await ask({ command: 'find', containing: ADDRESS, limit: 1 });
  expect(first).toMatchObject({ messages: [{ id: recent }], searchedTo: null });
});

it.for([1, 50])('reports each match once beside a backlog, %i at a time', async (limit) => {
  const ids: string[] = [];
  for (const box of boxes) {
    await addBacklog(box);
    for (const columns of [{ created_at_utc: daysAgo(9) }, processed, failed, discarded])
      ids.push(await db.insert(box, { ...columns, payload }));
  }
  expect(idsIn(await pages({ limit })).sort()).toEqual(ids.sort());
});

const ends = {
  'is processed': processed,
  'becomes Failed': failed,
  'commits an end that began before the search': { ...processed, processed_at_utc: secondsFromNow(-5) },
};

it.for(boxes.flatMap((box) => Object.entries(ends).map(([what, end]) => ({ box, what, end }))))(
  'finds a message of the $box that $what after any page',
  async ({ box, end }) => {
    await addBacklog(box);
    for (let afterPages = 1; ; afterPages++) {
      const id = await db.insert(box, { payload, created_at_utc: daysAgo(9) });
      const ids = await foundDespite(afterPages, () => db.update(box, end, { id }));
      if (ids === undefined) return expect(afterPages).toBeGreaterThan(8);
      expect(ids, `after page ${afterPages}`).toContain(id);
      await db.remove(box, { id });
    }
  },
);

it.for(boxes)('finds a Failed message of the %s that is discarded after any page', async (box) => {
  await db.insertMany(box, Array(1500).fill({ ...failed, processed_at_utc: daysAgo(9) }));
  // Failed messages are read from the highest id down.
  const id = '00000000-0000-0000-0000-000000000001';
  for (let afterPages = 1; ; afterPages++) {
    await db.insert(box, { ...failed, id, payload, processed_at_utc: daysAgo(9) });
    const ids = await foundDespite(afterPages, () => db.update(box, discarded, { id }));
    if (ids === undefined) return expect(afterPages).toBeGreaterThan(7);
    expect(ids, `after page ${afterPages}`).toContain(id);
    await db.remove(box, { id });
  }
});

it('goes on from a cursor without second looks', async () => {
  const id = await db.insert('outbox', { ...processed, payload });
  const after = Buffer.from(JSON.stringify([Date.now(), [null, null, null, null, null, []]])).toString(
    'base64url',
  );
  expect(await ask({ command: 'find', containing: ADDRESS, after })).toMatchObject({
    messages: [{ id }],
    next: null,
  });
});
