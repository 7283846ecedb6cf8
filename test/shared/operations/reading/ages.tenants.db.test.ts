import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import type { Operations } from '../../../../shared/operations/port/port.ts';
import { MAX_TENANTS } from '../../../../shared/operations/reading/ages.ts';
import { status } from '../../../../shared/operations/reading/status.ts';
import { troublesOf } from '../../../../shared/operations/wording/diagnosis.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { LONG_MS } from '../../../support/patience.ts';
import { DAY, HOUR, tenantScenes } from '../tenant-scenes.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { ask } = operatingOn(db);
const { add, claim, hold, throttle } = tenantScenes(db);

async function lane(store: Operations = db.operations) {
  return (await status(store, { isConfigured: () => false })).lanes[0] ?? expect.fail('There is no lane');
}

/** The lane's age, in whole hours. */
async function hours(store?: Operations): Promise<number | null> {
  const { oldestDueSeconds } = await lane(store);
  return oldestDueSeconds === null ? null : Math.round(oldestDueSeconds / HOUR);
}

describe.each([{}, { partitionKey: 'k' }])('a tenant with messages of two days: %o', (key) => {
  beforeEach(() => add('acme', 3, 2 * DAY, key));

  it('is not late while it is held, lacks no handler, and hides no other wait', async () => {
    await throttle();
    await db.update('inboxLanes', { last_claim_at_utc: secondsFromNow(-HOUR) });
    expect(await hours()).toBeNull();
    expect(troublesOf(await lane())).toEqual(['held tenants']);
    expect((await ask({ command: 'health' })).checks).toContainEqual(
      expect.objectContaining({ name: 'flow', ok: true }),
    );

    await db.insert('inbox', { message_type: 'order.placed', created_at_utc: secondsFromNow(-HOUR) });
    expect(await hours()).toBe(1);
    await add('globex', 1, 2 * HOUR);
    expect(await hours()).toBe(2);
  });

  it('waits from the end of its hold, and maintenance keeps that time while it does', async () => {
    await throttle();
    await db.update('tenants', { held_until_utc: secondsFromNow(-HOUR) });
    const forget = () => db.maintenance.forgetTenants(Deadline.in(LONG_MS));
    expect([await forget(), await hours()]).toEqual([0, 1]);
    await db.clear('inbox', 'keys');
    expect(await forget()).toBe(1);
  });

  it('is not late at its cap, nor between two claims, and waits from when it last reached it', async () => {
    const running = await claim(3, 1);
    expect(await hours()).toBeNull();
    await db.inbox.release(running);
    expect(await hours()).toBe(0);
    await db.update('tenants', { capped_at_utc: secondsFromNow(-HOUR) });
    expect(await hours()).toBe(1);
    await db.inbox.release(await claim(3, 1));
    expect(await hours()).toBe(0);
  });

  it('is late if it gets turns, but never reaches its cap', async () => {
    await db.inbox.release(await claim(1, 3));
    await claim(1, 3);
    expect(await hours()).toBe(48);
  });
});

it("a held tenant's keys hide no other tenant's busy key", async () => {
  for (let key = 0; key < 12; key++) await add('acme', 2, DAY, { partitionKey: `a${key}` });
  await hold('acme');
  await add('globex', 2, HOUR, { partitionKey: 'z' });
  await claim(1);
  const sampling: Operations = {
    ...db.operations,
    figures: (box, lanes) => db.operations.figures(box, lanes, 1),
  };
  expect([await hours(), await hours(sampling)]).toEqual([1, 1]);
});

it('with too many tenants to read, a hold no longer excuses an age', async () => {
  await add('acme', 1, DAY);
  await hold('acme');
  const others = Array.from({ length: MAX_TENANTS }, (_, n) => ({
    message_type: 'order.placed',
    tenant: `t${n}`,
  }));
  await db.insertMany('inbox', others);
  expect(await hours()).toBe(24);
  expect((await lane()).tenants).toMatchObject({ more: true, held: 1 });
});
