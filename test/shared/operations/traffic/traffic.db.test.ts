import { afterAll, afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { maintainFor } from '../../../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { laneLabel } from '../../../../shared/operations/wording/format.ts';
import { overTime } from '../../../../shared/operations/wording/traffic.ts';
import { cli, fakeLambda } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { adminEngine } from '../../../support/engine/lambda.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { writeHistory } from '../../../support/history.ts';

const db = await engine.createDatabase();
const { ask } = operatingOn(db);
afterAll(() => db.drop());
afterEach(closeConnections);
beforeEach(() => db.clear());

const type = (messageType: string) => ({ box: 'inbox', consumer: '', messageType }) as const;
const inHours = (hours: number) => new Date(Date.now() + hours * 3_600_000).toISOString();

it('shows what will be due in a period of the future, also before the first cycle', async () => {
  for (const hours of [2, 8, 9, 30]) {
    const waits = { message_type: 'remind', next_attempt_at_utc: secondsFromNow(hours * 3600) };
    await db.insert('inbox', waits);
    await db.insert('outbox', waits);
  }
  const tonight = { command: 'traffic', since: inHours(6), until: inHours(12) } as const;
  const { lanes, more } = await ask(tonight);
  const due = { waiting: 2, processed: null, backlog: null };
  expect(lanes.map(({ points }) => overTime(points))).toMatchObject([due, due]);
  expect(more).toBe(false);
  expect((await ask({ ...tonight, messageType: 'remind' })).lanes.map(({ lane }) => lane)).toEqual([
    type('remind'),
  ]);
  expect(await ask({ ...tonight, until: inHours(2000) })).toMatchObject({ more: true });
  const { stdout } = await cli(['traffic', '--since', inHours(0.5), '--url', db.url]);
  expect(stdout).toMatch(/WILL BE DUE +FIRST DUE\noutbox orders +3 .*\ninbox remind +3 /);
});

it('says what a lane that has stopped would show: 0 where maintain counted, and null in a gap', async () => {
  const lanes = [{ lane: type('stopped'), minute: (ago: number) => ({ processed: ago > 100 ? 1 : 0 }) }];
  await writeHistory(db.operations, { days: 0.1, lanes, gap: { fromMinutesAgo: 40, toMinutesAgo: 30 } });
  const answer = await ask({ command: 'traffic', messageType: 'stopped', since: 3600, until: 600 });
  const points = answer.recorded?.quiet?.inbox ?? [];
  expect(answer.lanes).toEqual([]);
  expect(overTime(points)).toMatchObject({ processed: 0, failed: 0, backlog: 0, runMs: null });
  expect(points.filter(({ processed }) => processed === null)).toHaveLength(10);
});

it.each([
  [{ since: 60, until: 120 }, /since must be earlier/],
  [{ since: '9999-12-31T00:00:00+02' }, /within 100 years/],
  [{ box: 'outbox', messageType: 'job' }, /by destination/],
  [{ box: 'inbox', destination: 'orders' }, /only to the outbox/],
])('refuses %o', async (request, reason) => {
  await expect(ask({ command: 'traffic', ...request })).rejects.toThrow(reason);
});

it('leaves out whole lanes rather than exceed what a function may answer, and says so', async () => {
  const minute = () => ({ processed: 100_000, waitMs: 100_000, runMs: 10_000, backlog: 99_999 });
  await writeHistory(db.operations, {
    days: 0.15,
    lanes: Array.from({ length: 170 }, (_, n) => ({ lane: type(`t${n}`), minute })),
  });
  const answer = await ask({ command: 'traffic', since: 3 * 3600 });
  expect(answer.more).toBe(true);
  expect(JSON.stringify(answer).length).toBeLessThan(5_000_000);
  expect(answer.lanes.filter(({ points }) => points.some(({ processed }) => processed === 0))).toEqual([]);
  const one = await ask({ command: 'traffic', since: 3 * 3600, messageType: 't99' });
  expect([one.more, ...one.lanes.map(({ lane }) => laneLabel(lane))]).toEqual([false, 't99']);
});

it('prints the slower handler, the lane that stopped, the release and the time to clear', async () => {
  await writeHistory(db.operations, {
    days: 2.1,
    lanes: [
      { lane: type('invoice'), minute: (ago) => ({ processed: 10, runMs: ago < 1440 ? 900 : 300 }) },
      {
        lane: type('reindex'),
        minute: (ago) => (ago < 20 ? { processed: 100, backlog: 3000 + 100 * ago } : {}),
      },
      { lane: type('export'), minute: (ago) => (ago > 1500 ? { processed: 1 } : {}) },
    ],
    releases: [{ minutesAgo: 90, name: 'v2\u001b[2J' }],
    gap: { fromMinutesAgo: 600, toMinutesAgo: 300 },
  });
  const { stdout } = await cli(['traffic', '--url', db.url]);
  expect(stdout).toMatch(/inbox invoice +█+ +█+ /);
  expect(stdout).toMatch(/inbox invoice .* \+0% .* × [23]\.\d/);
  expect(stdout).toContain('Seen the day before, but not in this period: inbox export');
  expect(stdout).toContain('inbox reindex: 3,000 to go, 100 fewer a minute. Clear in about 30 min.');
  expect(stdout).toContain('Release v2\\u001b[2J at');
  expect(stdout).toContain('Maintain fell behind');
  const steps = await cli(['traffic', '--type', 'invoice', '--url', db.url]);
  expect(steps.stdout).toMatch(/Z +150 +0 +0 +0 +900 ms +release v2/);
  expect(steps.stdout).toContain('partly counted');
});

it('answers through a read-only function, whose cycle has marked its release', async () => {
  const settings = readSettings({
    RELAYBOX_DATABASE_URL: db.url,
    RELAYBOX_RELEASE: 'v7',
    RELAYBOX_READ_ONLY: 'true',
  });
  const maintain = maintainFor(adminEngine)({ settings });
  const lambda = await fakeLambda((_, request) => maintain(request));
  onTestFinished(lambda.stop);
  await maintain({}, { getRemainingTimeInMillis: () => 900_000 });
  const time = expect.any(String);
  expect((await cli(['traffic', '--function', 'maintain', '--json'], lambda.env)).json()).toEqual({
    command: 'traffic',
    since: time,
    until: time,
    stepSeconds: 900,
    lanes: [],
    releases: [{ at: time, name: 'v7' }],
    now: time,
    recorded: expect.objectContaining({ gaps: [] }),
    more: false,
  });
});
