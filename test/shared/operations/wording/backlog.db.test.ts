import { afterAll, beforeEach, expect, it } from 'vitest';
import { cause, holdUps, notes } from '../../../../shared/operations/wording/trace.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { writeHistory } from '../../../support/history.ts';
import { HOUR, LANE, tenantScenes } from '../tenant-scenes.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { ask } = operatingOn(db);
const { add, claim } = tenantScenes(db);

/** These times lie ahead, so that the message stays recent on a slow machine. */
const recent = { message_type: 'order.placed', created_at_utc: secondsFromNow(HOUR) };
const job = (columns = {}) => db.insert('inbox', { ...recent, ...columns });

async function causeOf(id: string): Promise<string | undefined> {
  const stuck = holdUps(await ask({ command: 'trace', id }))[0]?.[0];
  return stuck && cause(stuck);
}

const finding = async () => (await ask({ command: 'doctor' })).findings.find(({ check }) => check === 'lane');

it('a job in a backlog is told so, and a handler that works is not blamed', async () => {
  for (let n = 0; n < 3; n++) await job({ created_at_utc: secondsFromNow(-2 * HOUR) });
  const id = await job();
  await claim(1);
  expect(await causeOf(id)).toMatch(/^It waits in a backlog\. Its type has 3 due messages.* 2 h\.$/);
  expect(notes(await ask({ command: 'trace', id })).join()).not.toContain('may be missing');
  expect(await causeOf(await job({ next_attempt_at_utc: secondsFromNow(HOUR) }))).toBeUndefined();

  expect((await finding())?.todo).toContain("Look for errors in the handler's logs");
  await job({ state: 2, processed_at_utc: secondsFromNow(HOUR) });
  expect((await finding())?.todo).toContain('This is a backlog: the handler has processed 1 message');
});

it("it is told whose backlog that is and when it clears, but another tenant's job is not in it", async () => {
  await add('importer', 3, 2 * HOUR);
  await claim(1);
  const minute = (ago: number) => ({ processed: 100, backlog: 1_000 + 100 * ago });
  await writeHistory(db.operations, { days: 0.01, lanes: [{ lane: { box: 'inbox', ...LANE }, minute }] });
  const told = /"importer" \(2 h\).* Clear in about 10 min\.$/;
  expect(await causeOf(await job({ tenant: 'importer' }))).toMatch(told);
  expect((await finding())?.what).toMatch(told);
  expect([await causeOf(await job({ tenant: 'quiet' })), await causeOf(await job())]).toEqual([
    undefined,
    undefined,
  ]);
});

it("a job behind its tenant's cap is told so", async () => {
  await add('acme', 1, 0);
  await claim(1, 1);
  expect(await causeOf(await job({ tenant: 'acme' }))).toContain(
    `Its tenant "acme" is at the handler's maxPerTenant.`,
  );
});
