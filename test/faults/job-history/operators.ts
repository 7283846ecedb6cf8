/** An operator's steps. */
import { expect } from 'vitest';
import { type Job, scheduleKey } from './ledger.ts';
import { SCHEDULES } from './workers.ts';
import { SCHEDULED, TYPES, type World } from './world.ts';

const signed = { by: 'ann', reason: 'a test' };

function pickJob(world: World, ...states: Job['state'][]): Job | undefined {
  const jobs = world.ledger.jobs.filter((job) => job.messageType !== SCHEDULES && states.includes(job.state));
  return world.pick(jobs.slice(-6));
}

export async function requeue(world: World): Promise<void> {
  const job = pickJob(world, 'failed');
  if (!job) return;
  world.note('requeue', job);
  const answer = await world.ask({ command: 'requeue', ids: [job.id], afterOnFailed: true, ...signed });
  expect(answer).toMatchObject({ changed: [{ id: job.id }] });
  world.ledger.restart(job);
}

export async function replay(world: World): Promise<void> {
  const job = pickJob(world, 'processed');
  if (!job) return;
  world.note('replay', job);
  expect(await world.ask({ command: 'replay', ids: [job.id], ...signed })).toMatchObject({
    changed: [{ id: job.id }],
  });
  job.wasReplayed = true;
  world.ledger.restart(job);
}

export async function discard(world: World): Promise<void> {
  const job = pickJob(world, 'waiting', 'abandoned', 'failed');
  if (job) await discardAll(world, 'discard', [job]);
}

function pickSchedule(world: World): Job | undefined {
  return world.ledger.lineOf(scheduleKey(world.pick(world.keys([SCHEDULED]))))[0];
}

/** It ends at once, even while a worker holds it. Its runs stay. */
export async function discardSchedule(world: World): Promise<void> {
  const schedule = pickSchedule(world);
  if (schedule) await discardAll(world, 'discard a schedule', [schedule]);
}

/** It adds an ordinary run, unless one waits, and keeps the planned time. If its last try has failed, it is only tried again. */
export async function runNow(world: World): Promise<void> {
  const { ledger, db } = world;
  const schedule = pickSchedule(world);
  if (!schedule) return;
  const { id, jobKey, payload, tenant, hasError, state } = schedule;
  const key = { messageType: SCHEDULED, jobKey };
  await world.ask({ command: 'requeue', ids: [id], now: true, ...signed });
  const rows = await db.rows('inbox', { message_type: SCHEDULED, partition_key: jobKey });
  const added = rows.filter((row) => !ledger.find(String(row.id)));
  const isOwed = !hasError && !ledger.unclaimedOf(key);
  world.note(isOwed ? 'run now' : 'run now adds nothing', key);
  expect(added, 'the runs that it has added').toHaveLength(isOwed ? 1 : 0);
  if (isOwed) ledger.add({ ...key, id: String(added[0].id), payload, tenant, dueAt: ledger.now });
  if (hasError && state === 'waiting') schedule.dueAt = Math.min(schedule.dueAt, ledger.now);
}

async function discardAll(world: World, event: string, jobs: readonly Job[]): Promise<void> {
  world.note(event, jobs[0]);
  const { changed } = await world.ask({ command: 'discard', ids: jobs.map(({ id }) => id), ...signed });
  expect(changed).toHaveLength(jobs.length);
  for (const job of jobs) world.ledger.end(job, 'discarded');
}

export async function purge(world: World): Promise<void> {
  const count = world.ledger.purge();
  if (count > 0) world.note('purge');
  const answer = await world.ask({
    command: 'purge',
    from: 'inbox',
    olderThanDays: 1,
    allowDuplicates: true,
  });
  expect(answer.removed.count, 'purged').toBe(count);
}

export async function pause(world: World): Promise<void> {
  const messageType = world.pick(TYPES);
  if (world.ledger.paused.has(messageType)) return;
  world.note('pause');
  await world.ask({ command: 'pause', messageType, force: true, ...signed });
  world.ledger.paused.add(messageType);
}

/** Ends every pause and every outage. */
export async function recover(world: World): Promise<void> {
  const { paused, unavailable } = world.ledger;
  for (const messageType of unavailable) await world.store.markAvailable({ consumer: '', messageType });
  for (const messageType of paused) await world.ask({ command: 'resume', messageType, by: signed.by });
  paused.clear();
  unavailable.clear();
}
