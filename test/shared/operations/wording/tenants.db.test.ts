import { afterAll, beforeEach, expect, it } from 'vitest';
import { shellQuote } from '../../../../shared/operations/wording/format.ts';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { DAY, HOUR, LANE, tenantScenes } from '../tenant-scenes.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { ask } = operatingOn(db);
const { add, claim, hold, throttle } = tenantScenes(db);
const says = async (...words: string[]) => (await cli([...words, '--url', db.url])).stdout;
const findings = async () =>
  (await ask({ command: 'doctor' })).findings.filter(({ check }) => check === 'lane');

it('status and doctor name the three longest waits, and holds do not crowd out a backlog', async () => {
  await claim(1);
  for (const days of [2, 3, 4]) {
    await add(`held-${days}`, 1, days * DAY);
    await hold(`held-${days}`);
  }
  await add('quiet', 1, 0);
  expect(await findings()).toMatchObject([
    {
      severity: 'ok',
      what: expect.stringMatching(/has 3 held tenants.*"held-4".*"held-3".*"held-2" \(2 d, held until 20/),
    },
  ]);
  await add('importer', 2, 2 * HOUR);
  const longest = /"importer" \(2 h\), "held-4" \(4 d, held until 20[^)]+\), "held-3" \([^)]+\)\.$/m;
  expect(await says('status')).toMatch(longest);
  expect(await findings()).toContainEqual(
    expect.objectContaining({ severity: 'problem', what: expect.stringMatching(longest) }),
  );
});

it('status and doctor name the tenants of a type that has no handler', async () => {
  await add('acme', 1, 2 * HOUR);
  const waiting = 'Waiting tenant: "acme" (2 h).';
  expect(await says('status')).toContain(waiting);
  expect(await findings()).toMatchObject([{ severity: 'problem', what: expect.stringContaining(waiting) }]);
});

it('a backlog behind a cap is a note, and a warning after a day', async () => {
  await add('acme', 2, 2 * HOUR);
  await claim(2, 1);
  expect(await findings()).toMatchObject([
    { severity: 'ok', what: expect.stringContaining('"acme" (2 h, at its maxPerTenant)') },
  ]);
  await add('acme', 1, 2 * DAY);
  expect(await findings()).toMatchObject([{ severity: 'warning' }]);
});

it("the doctor's notes on a hold and on a cap list the messages of that tenant", async () => {
  await add('importer', 2, 2 * HOUR);
  await claim(2, 1);
  await add("Ann's gym", 1, HOUR);
  await hold("Ann's gym");
  const notes = await findings();
  expect(notes.map(({ action }) => action?.tenant)).toEqual(["Ann's gym", 'importer']);
  expect(notes.map(({ todo }) => todo.split('\n').at(-1))).toEqual([
    `relaybox list --state due --type order.placed --tenant ${shellQuote("Ann's gym")}`,
    'relaybox list --state due --type order.placed --tenant importer',
  ]);
});

it('show names the hold of a due message, and requeue --now for its tenant points to resume', async () => {
  await add('acme', 1, DAY);
  const id = await throttle();
  expect(await says('show', id)).toMatch(/Pending: due, but its tenant is held until 20/);
  const { stderr } = await cli(['requeue', '--all', '--tenant', 'acme', '--now', '--yes', '--url', db.url]);
  expect(stderr).toContain('relaybox resume --type');
  await ask({ command: 'resume', ...LANE });
  expect(await says('show', id)).toMatch(/Pending: due$/m);
});

it('trace and requeue --now say that a tenant is held, and only resume ends that', async () => {
  await add('acme', 1, DAY);
  const id = await throttle();
  const held = /Its tenant "acme" is held until 20/;
  expect(await says('trace', id)).toMatch(held);
  const now = { command: 'requeue', ids: [id], now: true } as const;
  expect((await ask(now)).refused[0]?.reason).toMatch(held);
  await db.update('inbox', { next_attempt_at_utc: secondsFromNow(HOUR) });
  expect((await ask(now)).changed[0]?.heldUp).toMatch(held);
  expect(await claim(1)).toEqual([]);

  await db.inbox.holdTenant?.({ ...LANE, messageType: 'order.paid' }, { tenant: 'acme', seconds: HOUR });
  await hold('globex');
  expect(await says('resume', '--type', 'order.placed')).toContain('The holds of 2 tenants have been ended.');
  expect(await ask({ command: 'resume', ...LANE })).toMatchObject({ changed: false });
  expect((await ask({ command: 'status' })).lanes[0]?.oldestDueSeconds).toBeLessThan(HOUR);
  expect(await claim(1)).toHaveLength(1);
  expect(await ask({ command: 'resume', messageType: 'order.paid' })).toMatchObject({ changed: true });
});
