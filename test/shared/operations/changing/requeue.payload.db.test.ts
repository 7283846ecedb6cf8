import { createHash } from 'node:crypto';
import { afterAll, beforeEach, expect, it } from 'vitest';
import { operate } from '../../../../shared/operations/operate.ts';
import type { Operations } from '../../../../shared/operations/port/port.ts';
import { engine } from '../../../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../../../support/engine/operations.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
beforeEach(() => db.clear());
afterAll(() => db.drop());

const ORIGINAL = '{"name":"é📦"}';
const replaces = createHash('sha256').update(ORIGINAL).digest('hex');
const edit = (id: string, payload: string) =>
  ({ command: 'requeue', ids: [id], payload, replaces, by: 'ada', reason: 'INC-12' }) as const;

it.each(['inbox', 'outbox'] as const)(
  'refuses an edit of a payload that has been replaced in the %s',
  async (box) => {
    const id = await db.insert(box, failedColumns({ payload: ORIGINAL }));
    expect((await ask(edit(id, '"first"'))).changed).toHaveLength(1);
    await db.update(box, failedColumns(), { state: 0 });
    const { refused } = await ask(edit(id, '"second"'));
    expect(refused).toEqual([{ id, reason: expect.stringContaining('has been replaced') }]);
    expect(await db.rows(box, { state: 3 })).toMatchObject([{ payload: '"first"' }]);
  },
);

it('spares an edit that lands between its read and its write', async () => {
  const id = await db.insert('inbox', failedColumns({ payload: ORIGINAL }));
  const { inbox } = db.operations;
  const replace: typeof inbox.replace = async (...args) => {
    await ask(edit(id, '"first"'));
    await db.update('inbox', failedColumns(), { state: 0 });
    return await inbox.replace(...args);
  };
  const overtaken: Operations = { ...db.operations, inbox: { ...inbox, replace } };
  expect(await operate(overtaken, edit(id, '"second"'))).toMatchObject({ changed: [], refused: [{ id }] });
  expect(await db.rows('inbox', { state: 3 })).toMatchObject([{ payload: '"first"' }]);
  expect(await db.count('inbox', { state: 4 })).toBe(1);
});

it('logs no digest of a payload', async () => {
  const id = await db.insert('inbox', failedColumns({ payload: ORIGINAL }));
  const lines: unknown[] = [];
  await operate(db.operations, edit(id, '"first"'), { logger: { info: (...line) => void lines.push(line) } });
  expect(lines).toHaveLength(1);
  expect(JSON.stringify(lines)).not.toContain(replaces);
});
