import { afterAll, expect, onTestFinished, test } from 'vitest';
import { engine } from '../../../../support/engine/engine.ts';
import { secondsFromNow } from '../../../../support/engine/values.ts';
import { until } from '../../../../support/until.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

test("a cycle locks the relay's row before any lane, so it cannot deadlock with a relay of an earlier release", async () => {
  await db.insert('workers', { worker: 'outbox-relay', last_cycle_at_utc: secondsFromNow(-60) });
  await db.insert('lanes', { destination: 'orders' });
  const earlier = await db.begin();
  onTestFinished(() => earlier.rollback());
  await db.within(earlier.tx).touch('workers');
  const cycle = db.outbox.recordCycle(['orders'], 120);
  await until(() => db.waiting(), Boolean);
  await expect(db.within(earlier.tx).touch('lanes')).resolves.toBe(1);
  await earlier.commit();
  await expect(cycle).resolves.toBeUndefined();
});
