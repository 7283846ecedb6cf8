/** A worker's move of its claimed schedules, on the real lane. */
import { expect } from 'vitest';
import { silent } from '../../../shared/core/telemetry.ts';
import { scheduleLane } from '../../../shared/inbox/schedules/lane.ts';
import type { ClaimedInboxMessage } from '../../../shared/inbox/store/store.ts';
import type { Headers } from '../../../shared/message/message.ts';
import { scheduleHeaders } from '../../../shared/message/schedule.ts';
import { cron, type Schedule } from '../../../shared/schedule/index.ts';
import { secondsFromNow } from '../../support/engine/values.ts';
import type { Job } from './ledger.ts';
import { waitSeconds } from './producers.ts';
import { expectedMove, type Plan, type Release, releases } from './schedule-rules.ts';
import { HALF_QUARTER_MS, LIMITS, SCHEDULED, type World } from './world.ts';

function scheduleOf({ pattern, zone, until = Infinity }: Plan, { shiftMs, isBroken }: Release): Schedule {
  const times = cron(pattern, isBroken ? 'Mars' : zone);
  return {
    next(after) {
      const time = Number(times.next(new Date(+after - shiftMs))) + shiftMs;
      return time <= until ? new Date(time) : undefined;
    },
  };
}

/** A broken release is always followed by one that works. */
export async function deploy(world: World): Promise<void> {
  world.release = world.pick(releases.filter(({ isBroken }) => !(isBroken && world.release.isBroken)));
  world.note(`deploy: ${JSON.stringify(world.release)}`);
}

export async function moveSchedules(world: World, task: ClaimedInboxMessage[]): Promise<void> {
  const { clock, release } = world;
  const schedule = (payload: unknown) => scheduleOf(payload as Plan, release);
  const lane = scheduleLane(
    { messageType: SCHEDULED, schedule },
    { store: world.store, clock, telemetry: silent },
  );
  const work = lane.workOfClaim()(task);
  await work.prepare();
  const transaction = await world.store.begin(LIMITS);
  try {
    await work.beforeEnd(transaction);
    await work.end(transaction);
  } finally {
    await transaction.rollback();
  }
  for (const message of task) await expectMove(world, message);
}

async function expectMove(world: World, message: ClaimedInboxMessage): Promise<void> {
  const { ledger } = world;
  const key = { messageType: SCHEDULED, jobKey: String(message.partitionKey) };
  const schedule = ledger.find(message.rowId);
  if (schedule?.state !== 'running') {
    world.note('a move finds its schedule gone', key);
    return await expectRun(world, message, undefined);
  }
  const { claimedAs, savedSinceClaim } = schedule;
  const move = expectedMove(claimedAs, JSON.parse(message.payload), world.release, ledger.now);
  Object.assign(schedule, {
    state: 'waiting',
    dueAt: ledger.now,
    isBroken: move === 'broken',
    hasError: move === 'broken',
  });
  if (savedSinceClaim) world.note('a move finds a save', key);
  if (move === 'broken') {
    world.note('broken', key);
    if (!savedSinceClaim) await expectWait(world, schedule, message);
    return await expectRun(world, message, undefined);
  }

  world.note(move.rule ?? (claimedAs.isBroken ? 'repaired' : 'move'), key);
  const planned = savedSinceClaim ? undefined : move.next;
  Object.assign(schedule, { after: move.after, scheduledAt: planned, dueAt: planned ?? ledger.now });
  if (move.next === undefined && !savedSinceClaim) {
    world.note('runs out', key);
    ledger.end(schedule, 'processed');
  }
  await expectRun(world, message, move.run);
}

/** A broken schedule waits from a minute to an hour. The wait then moves to a quarter of an hour, as all others end on one. */
async function expectWait(
  world: World,
  schedule: Job,
  { rowId: id, source }: ClaimedInboxMessage,
): Promise<void> {
  const { db, ledger } = world;
  const [row] = await db.rows('inbox', { id });
  const seconds = (+new Date(row.next_attempt_at_utc) - Date.now()) / 1000;
  const brokenSeconds = (ledger.now - (schedule.scheduledAt ?? schedule.createdAt)) / 1000;
  const expected = Math.min(3_600, Math.max(60, brokenSeconds));
  expect(Math.abs(seconds - expected), "a broken schedule's wait").toBeLessThan(HALF_QUARTER_MS / 2_000);

  const wait = waitSeconds(world);
  const due = { next_attempt_at_utc: secondsFromNow(wait) };
  await db.update('inbox', due, { id });
  await db.update('keys', due, { source, partition_key: schedule.jobKey });
  schedule.dueAt = ledger.now + wait * 1000;
}

/** Each time gets at most one job. The database gives only its id. */
async function expectRun(
  world: World,
  claimed: ClaimedInboxMessage,
  time: number | undefined,
): Promise<void> {
  const { ledger } = world;
  const key = { messageType: SCHEDULED, jobKey: String(claimed.partitionKey) };
  const isOwed = time !== undefined && !ledger.jobsOf(key).some((run) => run.scheduledAt === time);
  const rows = await world.db.rows('inbox', { message_type: SCHEDULED, partition_key: key.jobKey });
  const added = rows.filter(({ id }) => !ledger.find(String(id)));
  expect(
    added.map((row) => (row.headers as Headers)[scheduleHeaders.scheduledAt]),
    `the run of ${claimed.payload} at ${new Date(ledger.now).toISOString()}`,
  ).toEqual(isOwed ? [new Date(time).toISOString()] : []);
  if (isOwed)
    ledger.add({
      ...key,
      id: String(added[0].id),
      payload: JSON.parse(claimed.payload),
      tenant: claimed.tenant,
      dueAt: time,
      scheduledAt: time,
    });
}
