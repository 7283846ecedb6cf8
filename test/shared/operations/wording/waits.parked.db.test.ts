import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { dueTime, plannedWait } from '../../../../shared/operations/wording/waits.ts';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { addJobBehindAnother } from '../../../support/engine/waiting-jobs.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { ask } = operatingOn(db);
const lane = { messageType: 'remind' };
const listed = async (state: string) => (await ask({ command: 'list', ...lane, state })).messages;

describe.each(['runs', 'retries', 'is Failed'] as const)(
  "a delayed job whose key's earlier job %s",
  (fate) => {
    beforeEach(() => addJobBehindAnother(db, 'cart-7', fate));

    it('is listed and counted as scheduled, with its due time', async () => {
      const [job, ...others] = await listed('scheduled');
      expect([job, others]).toMatchObject([{ place: 'parked', jobKey: 'cart-7' }, []]);
      expect(dueTime(job)).toBe(job.nextAttemptAt);
      expect(plannedWait(job)).toBe('Scheduled, behind an earlier job of its key');
      expect((await ask({ command: 'status' })).lanes).toMatchObject([
        { parked: { count: 1 }, waits: { scheduled: { count: 1 }, parked: 1, nextAt: job.nextAttemptAt } },
      ]);
      const line = ['list', '--type', 'remind', '--state', 'scheduled', '--order', 'due', '--url', db.url];
      expect((await cli(line)).stdout).toContain(job.id);
    });

    it('goes with a discard of the scheduled messages, which spares the earlier job', async () => {
      const [job] = await listed('parked');
      const request = { all: true, ...lane, state: 'scheduled', by: 'Ada', reason: 'a test' };
      expect((await ask({ command: 'discard', ...request })).changed).toMatchObject([{ id: job.id }]);
      expect(await db.count('inbox', { state: 4 })).toBe(1);
    });
  },
);

it('a parked job whose time has come is no longer scheduled', async () => {
  await addJobBehindAnother(db, 'cart-7', 'is Failed');
  await db.update('inbox', { next_attempt_at_utc: '2020-01-01T00:00:00Z' }, { state: 0 });
  expect(await listed('scheduled')).toEqual([]);
  expect((await listed('parked')).map((job) => [dueTime(job), plannedWait(job)])).toEqual([
    [null, undefined],
  ]);
  expect((await ask({ command: 'status' })).lanes[0]?.waits).toBeUndefined();
});
