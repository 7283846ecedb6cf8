import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { silent } from '../../../shared/core/telemetry.ts';
import { maintain } from '../../../shared/operations/maintain.ts';
import { engine } from '../../support/engine/engine.ts';
import { operatingOn } from '../../support/engine/operations.ts';
import { daysAgo, secondsFromNow } from '../../support/engine/values.ts';
import { inboxRow } from '../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { ask, row } = operatingOn(db);
const DAY = 86_400;

/** The metric `OldestDueAgeSeconds`. */
async function reportedAge(): Promise<number> {
  const ages: number[] = [];
  const { failed } = await maintain(db.maintenance, {
    deadline: Deadline.in(50_000),
    telemetry: {
      ...silent,
      count(metric, value) {
        if (metric === 'OldestDueAgeSeconds') ages.push(value);
      },
    },
  });
  expect(failed).toEqual({});
  return Math.max(...ages);
}

function waitingAfter(retries: number) {
  return {
    created_at_utc: secondsFromNow(-3_600),
    next_attempt_at_utc: secondsFromNow(3_600),
    retry_count: retries,
    last_error: retries === 0 ? null : 'TryAgain',
  };
}

describe('a message that waits for a retry', () => {
  it('is late in the outbox if the broker keeps refusing it, and health and doctor say so', async () => {
    await row(waitingAfter(9));
    expect(await reportedAge()).toBeGreaterThanOrEqual(3_600);
    const { checks } = await ask({ command: 'health' });
    expect(checks).toContainEqual({
      name: 'flow',
      ok: false,
      detail: expect.stringContaining('a message keeps failing'),
    });
    const { findings } = await ask({ command: 'doctor' });
    expect(findings.filter(({ check }) => check === 'lane')).toMatchObject([
      { severity: 'problem', what: expect.stringContaining('has failed 9 times: TryAgain') },
    ]);
  });

  it('is found among messages that are delayed for longer', async () => {
    await row({ ...waitingAfter(0), created_at_utc: daysAgo(3), next_attempt_at_utc: secondsFromNow(DAY) });
    await row(waitingAfter(3));
    const age = await reportedAge();
    expect(age).toBeGreaterThanOrEqual(3_600);
    expect(age).toBeLessThan(DAY);
  });

  it.each([0, 2])('is not late after %i refusals, because it may have been delayed', async (retries) => {
    await row(waitingAfter(retries));
    expect(await reportedAge()).toBe(0);
  });

  it('is not late in the inbox, where retries end', async () => {
    await db.inbox.ingest([inboxRow()]);
    await db.update('inbox', waitingAfter(9));
    expect(await reportedAge()).toBe(0);
  });
});

describe.each([
  ['outbox', 'lanes', { destination: 'orders' }],
  ['inbox', 'inboxLanes', { messageType: 'order.placed' }],
] as const)('a pause in the %s', (box, lanes, lane) => {
  async function ageOf(given: { messageDays: number; pauseDays: number; seconds?: number }): Promise<number> {
    const { messageDays, pauseDays, ...end } = given;
    if (box === 'outbox') await row();
    else await db.inbox.ingest([inboxRow()]);
    await db.update(box, { created_at_utc: daysAgo(messageDays) });
    await ask({ command: 'pause', ...lane, ...end, by: 'Ada', reason: 'INC-12' });
    await db.update(lanes, { paused_at_utc: daysAgo(pauseDays) });
    return await reportedAge();
  }

  it('no longer hides a message after a day', async () => {
    expect(await ageOf({ messageDays: 2, pauseDays: 3 })).toBeGreaterThanOrEqual(2 * DAY);
  });

  it.each([
    ['an old message on its first day', { messageDays: 3, pauseDays: 0 }],
    ['a new message, however old the pause is', { messageDays: 0, pauseDays: 3 }],
    ['every message if it has an end', { messageDays: 3, pauseDays: 3, seconds: 3_600 }],
  ])('hides %s', async (_, given) => {
    expect(await ageOf(given)).toBe(0);
  });
});
