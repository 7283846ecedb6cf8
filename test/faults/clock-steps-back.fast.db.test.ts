/** A test cannot set the server's clock back. So it moves the stored times forward, which comes to the same. */
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { secondsToNextDue } from '../../shared/store-suite/outbox/harness.ts';
import { engine } from '../support/engine/engine.ts';
import { operatingOn } from '../support/engine/operations.ts';
import { replayingOn } from '../support/engine/replaying.ts';
import { secondsFromNow } from '../support/engine/values.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

const { ask } = operatingOn(db);
const { work } = replayingOn(db, 'outbox');
const destination = 'orders';
const KEYS = [...'abcdefgh'];

function addToEachKey(): Promise<void> {
  const rows = KEYS.map((key) => ({ destination, partition_key: key, payload: JSON.stringify(key) }));
  return db.insertMany('outbox', rows);
}

describe("after the database's clock steps back by an hour", () => {
  beforeEach(async () => {
    await db.clear();
    await addToEachKey();
    await work();
    await db.update('leases', { locked_until_utc: secondsFromNow(3600) });
    await db.update('workers', { last_cycle_at_utc: secondsFromNow(3600) });
  });

  it('the relay publishes from the buckets that it had released', async () => {
    await addToEachKey();
    expect((await work()).toSorted()).toEqual(KEYS);
  });

  it('a busy bucket does not starve the others', async () => {
    await addToEachKey();
    const due = new Set((await db.rows('outbox', { state: 0 })).map(({ bucket }) => bucket));
    const served = new Set<number | undefined>();
    for (let turn = 0; turn < due.size; turn++) {
      const lease = await db.outbox.lease({ destination, limit: 1, leaseMs: 600_000 });
      served.add(lease?.buckets[0]);
      if (lease) await db.outbox.release(lease);
    }
    expect(served).toEqual(due);
  });

  it('the wake for a delayed message is not postponed', async () => {
    await db.insert('outbox', { destination, next_attempt_at_utc: secondsFromNow(600) });
    expect(await secondsToNextDue(db.outbox)).toBeLessThanOrEqual(600);
  });

  it('status counts only the buckets that a relay holds', async () => {
    await addToEachKey();
    await db.outbox.lease({ destination, limit: 2, leaseMs: 600_000 });
    expect((await ask({ command: 'status' })).lanes).toMatchObject([{ leasedBuckets: 2 }]);
  });

  it("the relay's next cycle is recorded, so that health can notice if it stops", async () => {
    await work();
    const [seconds] = await db.secondsLeft('workers', 'last_cycle_at_utc');
    expect(seconds).toBeLessThanOrEqual(0);
  });
});
