/** Tenants' schedules come due, and open requests lock some of their keys just after a worker has claimed them. */
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { silent } from '../../../../shared/core/telemetry.ts';
import { realClock } from '../../../../shared/inbox/schedules/clock.ts';
import { scheduleLane } from '../../../../shared/inbox/schedules/lane.ts';
import { handleDue } from '../../../../shared/inbox/worker/handle-due.ts';
import { engine } from '../../../support/engine/engine.ts';
import { daysAgo } from '../../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../support/patience.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
const inbox =
  engine.name === 'postgres'
    ? (await import('../../../../shared/engines/postgres/index.ts')).postgresInbox()
    : (await import('../../../../shared/engines/sqlserver/index.ts')).sqlServerInbox();

const SCHEDULES = 'relaybox.schedule:digest';
const tenants = Array.from({ length: 12 }, (_, n) => `t${10 + n}`);
const key = (jobKey: string) => ({ messageType: 'digest', jobKey });
const saved = (jobKey: string) => ({ ...key(jobKey), payload: {}, repeat: true });
const times = [-1, 1, 3].map((days) => Date.now() + days * 86_400_000);
const without = (...some: string[]) => tenants.filter((tenant) => !some.includes(tenant));

async function begin() {
  const transaction = await db.begin();
  onTestFinished(() => transaction.rollback());
  return transaction;
}

beforeEach(async () => {
  await db.clear();
  const { tx, commit } = await db.begin();
  await inbox.add(tx, tenants.map(saved));
  await commit();
  await db.update('inbox', { created_at_utc: daysAgo(2) });
});

/** Starts an invocation with one slot. Each schedule owes one run, and `lock` happens between its claim and its move. */
function startWorker(lock: () => Promise<unknown>, { clock = realClock, batchSize = 200 } = {}) {
  const [ran, stop] = [[] as string[], new AbortController()];
  const schedule = () => ({ next: (after: Date) => new Date(times.find((time) => time > +after)) });
  let [locking, moves] = [undefined, 0];
  const validate = async (value: unknown) => {
    locking ??= lock();
    await locking;
    return { value };
  };
  const schema = { '~standard': { version: 1, vendor: 'own', validate } } as const;
  const store = {
    ...db.inbox,
    reachable: async () => true,
    moveSchedules(transaction, some) {
      moves++;
      return db.inbox.moveSchedules(transaction, some);
    },
  };
  const lanes = [
    {
      ...scheduleLane({ messageType: 'digest', schema, schedule }, { store, clock, telemetry: silent }),
      batchSize,
    },
    { messageType: 'mail', handler: () => void ran.push('mail') },
    { messageType: 'digest', handler: ({ jobKey }) => void ran.push(jobKey) },
  ];
  const options = {
    store,
    parallelism: 1,
    leaseMs: LONG_MS,
    deadline: Deadline.in(LONG_MS),
    signal: stop.signal,
  };
  const ended = handleDue(options, lanes);
  onTestFinished(async () => {
    stop.abort();
    await ended;
  });
  const untilRan = (wanted: string[]) =>
    until(
      () => ran.toSorted(),
      (all) => all.join() === wanted.join(),
    );
  return { ended, stop, untilRan, moves: () => moves };
}

async function schedules() {
  const rows = await db.rows('inbox', { message_type: SCHEDULES });
  expect(rows.filter((row) => row.last_error !== null || row.lost_leases > 0)).toEqual([]);
  return { leased: rows.flatMap((row) => (row.state === 1 ? row.partition_key : [])).sort() };
}

describe.each<[string, (tx, jobKey: string) => Promise<unknown>]>([
  ['saved the schedules of', (tx, jobKey) => inbox.add(tx, saved(jobKey))],
  ['cancelled the schedules of', (tx, jobKey) => inbox.cancel(tx, key(jobKey))],
  ['made the keys of the runs of', (tx, jobKey) => inbox.add(tx, { ...key(jobKey), payload: {} })],
])('while two open requests have %s two tenants', (_, change) => {
  test("the other tenants' runs take the only slot, no request deadlocks, and the two follow", async () => {
    const [first, second] = [await begin(), await begin()];
    const worker = startWorker(() => Promise.all([change(first.tx, 't13'), change(second.tx, 't18')]));

    await worker.untilRan(without('t13', 't18'));
    // A cancel that met a run before its mark would keep that run in the slot.
    await until(
      () => db.rows('inbox', { message_type: 'digest', state: 2 }),
      (runs) => runs.length === tenants.length - 2,
    );
    // The worker takes its locks in one order, and these requests take theirs in both.
    for (const [{ tx }, others] of [
      [first, ['t13', 't10', 't21']],
      [second, ['t18', 't20', 't11']],
    ])
      for (const jobKey of others) await inbox.cancel(tx, key(jobKey));
    await second.rollback();
    await worker.untilRan(without('t13'));
    await first.rollback();
    await worker.untilRan(tenants);

    expect(await worker.ended).toMatchObject({ unavailable: undefined, lost: 0 });
    expect(await schedules()).toEqual({ leased: [] });
  });
});

test('an import that holds every schedule costs no error, and only one try at a time', async () => {
  const { tx, commit } = await begin();
  const worker = startWorker(() => inbox.add(tx, tenants.map(saved)));
  const firstTries = 1 + tenants.length;
  await until(worker.moves, (moves) => moves > firstTries);
  const began = performance.now();
  const from = worker.moves();
  await until(worker.moves, (moves) => moves >= from + 2);
  expect(performance.now() - began, 'a wait and a rest lie between two tries').toBeGreaterThan(900);

  await commit();
  await worker.untilRan(tenants);
  await worker.ended;
  expect(await schedules()).toEqual({ leased: [] });
});

/** A job under the key of a tenant's runs. It locks that key, but not the schedule's row. */
const jobOf = (jobKey: string) => ({ ...key(jobKey), payload: {} });
const mail = () => inboxRow({ messageType: 'mail' });

test('tasks that each queue for a key leave room for claims, and each goes on when its key is free', async () => {
  const requests = [await begin(), await begin(), await begin()];
  const held = ['t13', 't15', 't18'];
  const lock = () => Promise.all(requests.map(({ tx }, at) => inbox.add(tx, jobOf(held[at]))));
  const worker = startWorker(lock, { batchSize: 1 });
  await worker.untilRan(without(...held));
  const from = worker.moves();
  await until(worker.moves, (moves) => moves >= from + held.length);

  await db.inbox.ingest([mail()]);
  await worker.untilRan(['mail', ...without(...held)]);
  await requests[1].rollback();
  await worker.untilRan(['mail', ...without('t13', 't18')]);
});

test('a schedule that queues for its key lets a suspect run alone, and follows later', async () => {
  const { tx, rollback } = await begin();
  const worker = startWorker(() => inbox.add(tx, jobOf('t13')));
  await worker.untilRan(without('t13'));
  await db.insert('inbox', { message_type: 'mail', lost_leases: 1, retry_count: 1 });
  await worker.untilRan(['mail', ...without('t13')]);

  await rollback();
  await worker.ended;
  await startWorker(async () => {}).ended;
  expect(await db.rows('inbox', { message_type: 'digest', state: 2 })).toHaveLength(tenants.length);
});

test('the old payload gets no run for a time that has come since the claim', async () => {
  const { tx, commit } = await begin();
  let now = Date.now();
  async function saveBeforeTheTime() {
    await inbox.add(tx, { ...saved('t13'), payload: { plan: 'new' } });
    await commit();
    now = times[1] + 1;
  }
  const worker = startWorker(saveBeforeTheTime, { clock: { ...realClock, now: () => now } });
  await worker.ended;
  const runs = await db.rows('inbox', { message_type: 'digest', partition_key: 't13' });
  const late = runs.filter((run) => JSON.stringify(run.headers).includes(new Date(times[1]).toISOString()));
  expect(late.map(({ payload }) => payload)).not.toContain('{}');
  expect(runs).not.toEqual([]);
});

test('a worker that stops gives back what it can write, and does not wait for a saved schedule', async () => {
  const { tx, rollback } = await begin();
  const worker = startWorker(() => inbox.add(tx, [saved('t13'), jobOf('t18')]));
  await worker.untilRan(without('t13', 't18'));
  worker.stop.abort();
  expect(await worker.ended).toMatchObject({ unavailable: undefined, released: 1, lost: 1 });
  await rollback();
  expect(await schedules()).toEqual({ leased: ['t13'] });

  await db.expireInboxLeases();
  await startWorker(async () => {}).untilRan(['t13', 't18']);
});

test("a host's renewal passes over a saved schedule, and does not report it as lost", async () => {
  const { messages } = await db.inbox.claim(
    claimRequest({ messageType: SCHEDULES, limit: 50, leaseMs: LONG_MS }),
  );
  const { tx, commit } = await begin();
  await inbox.add(tx, saved('t13'));
  expect(await db.inbox.renew(messages, 10 * LONG_MS)).toEqual([]);
  await commit();
  const rows = await db.rows('inbox');
  const short = rows.filter((row) => +new Date(row.locked_until_utc) < Date.now() + 2 * LONG_MS);
  expect(short.map((row) => row.partition_key)).toEqual(['t13']);
});
