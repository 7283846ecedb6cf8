import { afterAll, beforeEach, expect, test } from 'vitest';
import { Allowance, RESERVE_MS } from '../../../../../shared/inbox/worker/limits/allowance.ts';
import { StartLog } from '../../../../../shared/inbox/worker/limits/start-log.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { claimRequest, inboxRow } from '../../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const lane = { consumer: '', messageType: 'order.placed' };
const rate = { max: 200, perSeconds: 86_400 };

/** The starts that would count a little later, if the worker died now. */
async function usedAfterDeath(): Promise<number> {
  const { log, nowMs } = await db.inbox.readStarts(lane);
  return new StartLog({ log, nowMs: nowMs + RESERVE_MS + 1 }, rate).used;
}

test('a worker that dies uses up only the starts of the messages that it had claimed', async () => {
  await db.inbox.ingest([inboxRow()]);
  const used: number[] = [];
  const claim = async (request) => {
    used.push(await usedAfterDeath());
    return await db.inbox.claim(request);
  };
  const allowance = new Allowance({ ...db.inbox, claim }, lane, rate);
  await allowance.claim(claimRequest({ limit: 200, rate }));
  used.push(await usedAfterDeath());
  await allowance.saved();
  expect(used).toEqual([0, 1]);
});

test("after the database's clock steps back, earlier starts still count, but not until it has caught up", async () => {
  const perMinute = { max: 1, perSeconds: 60 };
  const request = claimRequest({ rate: perMinute });
  const allowance = new Allowance(db.inbox, lane, perMinute);
  await allowance.claim(request);
  await allowance.saved();
  const before = await db.inbox.readStarts(lane);
  const full = new StartLog(before, perMinute);
  full.record(before.nowMs + 3_600_000);
  await db.inbox.swapStarts(lane, before.log, full.text());

  expect(await allowance.claim(request)).toBeUndefined();
  const { log, nowMs } = await db.inbox.readStarts(lane);
  expect(new StartLog({ log, nowMs: nowMs + 71_000 }, perMinute).used).toBe(0);
});
