import { afterAll, expect, it, vi } from 'vitest';
import { Selection } from '../../../../shared/operations/requests/selection.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
const { ask, row } = operatingOn(db);

const HOUR = 3600;
const watch = { signal: new AbortController().signal, onPage() {} };

it('keeps a "since" of one hour where the count began, however long the question waits', async () => {
  const id = await row({ created_at_utc: secondsFromNow(-HOUR / 2) });
  const parts = [{ all: true, destination: 'orders', since: HOUR }];
  const action = { command: 'discard', state: 'pending', by: 'ada', reason: 'junk' } as const;
  const selection = await Selection.count(ask, { action, parts }, watch);

  // An hour passes, here and in the table.
  using _ = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + HOUR * 1000);
  await db.update('outbox', { created_at_utc: secondsFromNow(-1.5 * HOUR) });
  await selection.change({}, watch);
  expect(selection).toMatchObject({ changed: [{ id }], refused: [] });
});
