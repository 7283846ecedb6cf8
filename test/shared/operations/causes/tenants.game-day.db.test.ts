/** The game day's cases about keys and tenants, played against the real maintain function. */
import { afterAll, afterEach, beforeEach, expect, it } from 'vitest';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { engine } from '../../../support/engine/engine.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { DAY, HOUR, tenantScenes } from '../tenant-scenes.ts';
import { Pager } from './pager.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

let pager: Pager;
beforeEach(async () => {
  await db.clear();
  pager = new Pager(db.url);
});
afterEach(async () => {
  await closeConnections();
  expect([...pager.dimensions].join()).not.toMatch(/acme|globex/);
});

const { add, claim, throttle } = tenantScenes(db);
/** Longer than any of these causes needs to be confirmed. */
const CYCLES = 7;
const causes = async (before?: () => unknown) =>
  (await pager.cycles(CYCLES, before)).map(({ cause }) => cause);
const gauge = () => pager.plain('OldestDueAgeSeconds');

it('a key that falls behind notifies once', async () => {
  const arrives = () => db.inbox.ingest([inboxRow({ partitionKey: 'k' })]);
  await arrives();
  await arrives();
  await claim(1);
  await db.update('inbox', { created_at_utc: secondsFromNow(-3 * HOUR) });
  expect(await causes(arrives)).toEqual([expect.stringMatching(/will not catch up .* one busy key/)]);
  expect(gauge()).toBeGreaterThanOrEqual(3 * HOUR);
});

it('a real backlog beside a held tenant notifies once', async () => {
  await add('acme', 3, 5 * HOUR);
  await throttle();
  await add('globex', 2, HOUR);
  await claim(1);
  expect(await causes(() => add('globex', 2, HOUR))).toEqual([expect.stringContaining('will not catch up')]);
  expect(Math.round(Number(gauge()) / HOUR)).toBe(1);
});

it('a held tenant notifies nobody, until its type has had no success for a day', async () => {
  await add('acme', 3, 2 * DAY, { partitionKey: 'k' });
  await throttle();
  const success = { message_type: 'order.placed', state: 2, processed_at_utc: secondsFromNow(-HOUR) };
  const id = await db.insert('inbox', success);
  expect([await causes(), gauge()]).toEqual([[], 0]);
  await db.update('inbox', { processed_at_utc: secondsFromNow(-2 * DAY) }, { id });
  expect(await causes()).toEqual([
    expect.stringContaining('No message of order.placed has got through for a day'),
  ]);
});

it('an import under a cap notifies nobody, until a message has been due for a day', async () => {
  await add('acme', 20, 5 * HOUR);
  await claim(20, 2);
  expect([await causes(), gauge()]).toEqual([[], 0]);
  await add('acme', 1, 2 * DAY);
  expect(await causes()).toEqual([expect.stringContaining('have been due for a day')]);
});

it('a cap is not blamed for the days that its tenant was held', async () => {
  await add('acme', 3, 2 * DAY);
  await throttle();
  await db.update('tenants', { held_until_utc: secondsFromNow(-HOUR) });
  await claim(3, 1);
  expect(await causes()).toEqual([]);
});
