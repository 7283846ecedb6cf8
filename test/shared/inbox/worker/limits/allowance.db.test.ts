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
