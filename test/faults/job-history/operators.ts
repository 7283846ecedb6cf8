/** An operator's steps. */
import { expect } from 'vitest';
import { type Job, type Key, timerKey } from './ledger.ts';
import { TIMERS } from './workers.ts';
import { SCHEDULED, TYPES, type World } from './world.ts';

const signed = { by: 'ann', reason: 'a test' };

function pickJob(world: World, ...states: Job['state'][]): Job | undefined {
  const jobs = world.ledger.jobs.filter((job) => job.messageType !== TIMERS && states.includes(job.state));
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

export async function discardTimers(world: World): Promise<void> {
  const key: Key = timerKey(world.pick(world.keys([SCHEDULED])));
  const timers = world.ledger.lineOf(key);
  if (timers.length > 0 && timers.every(({ state }) => state !== 'running'))
    await discardAll(world, 'discard a timer', timers);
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
  for (const messageType of unavailable) await world.db.inbox.markAvailable({ consumer: '', messageType });
  for (const messageType of paused) await world.ask({ command: 'resume', messageType, by: signed.by });
  paused.clear();
  unavailable.clear();
}
