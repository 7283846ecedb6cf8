import { randomUUID } from 'node:crypto';
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { Throttled } from '../../shared/core/errors.ts';
import { connect } from '../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../shared/engines/postgres/inbox/store.ts';
import { inboxHandler as onOwnStore } from '../../shared/lambda/own/index.ts';
import { closeConnections, inboxHandler } from '../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { random } from '../../shared/store-suite/case.ts';
import { chainProxy, upToCommit } from '../support/chain.ts';
import { steadyClock, stopClock } from '../support/clock.ts';
import { urlAs } from '../support/database.ts';
import { engine } from '../support/engine/engine.ts';
import { inboxRow, limits } from '../support/inbox-rows.ts';
import { until } from '../support/until.ts';

const db = await engine.createDatabase();
const sql = (postgres: string) => db.sql({ postgres, sqlserver: '' });
const role = `single_${randomUUID().slice(0, 8)}`;
await sql(`CREATE ROLE ${role} LOGIN PASSWORD 'p' CONNECTION LIMIT 1;
  GRANT ALL ON ALL TABLES IN SCHEMA public TO ${role}; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO ${role}`);
afterAll(async () => {
  await sql(`DROP OWNED BY ${role}; DROP ROLE ${role}`);
  await db.drop();
});
beforeEach(() => db.clear());

const noSession = () =>
  until(
    () => sql(`SELECT FROM pg_stat_activity WHERE usename = '${role}'`),
    (rows) => rows.length === 0,
  );

/** A backlog, and a function that writes each message's id after `before`. */
async function backlog(
  count: number,
  { url = db.url, keys = 0, before = (_n, _tools): unknown => 0, ...options },
) {
  const ids = Array.from({ length: count }, (_, n) => `${n}`);
  await db.inbox.ingest(
    ids.map((id, n) =>
      inboxRow({ externalMessageId: id, maxRetries: 100, partitionKey: keys ? `${n % keys}` : null }),
    ),
  );
  const proxy = await chainProxy(url);
  onTestFinished(() => closeConnections().then(noSession));
  const settings = readSettings({ RELAYBOX_DATABASE_URL: proxy.url });
  const starts: number[] = [];
  const handler = inboxHandler(
    { messageType: 'order.placed', settings, retry: { firstSeconds: 0 }, ...options },
    async ({ id }, tools) => {
      starts.push(Number(id));
      await before(Number(id), tools);
      await db.effects.write(tools.tx, id);
    },
  );
  const written = async () => (await db.effects.all()).map(Number);
  const expectEachOnce = async () => expect((await written()).sort((a, b) => a - b)).toEqual(ids.map(Number));
  return { proxy, starts, written, expectEachOnce, invoke: () => handler({ sweep: true }) };
}

test('a backlog takes about two round trips for each message, and leaves no transaction open', async () => {
  stopClock();
  const { proxy, invoke, expectEachOnce } = await backlog(400, {});
  expect(await invoke()).toMatchObject({ handled: 400 });
  expect(proxy.requests.length / 400).toBeLessThan(2.4);
  expect([proxy.rollbacks() > 4, await db.openTransactions()]).toEqual([false, 0]);
  await expectEachOnce();
});

test('a cut at any message of the combined answer leaves each message with one effect', async () => {
  stopClock();
  const { proxy, invoke, starts, expectEachOnce } = await backlog(300, { parallelism: 1 });
  // Each cut takes one more message off the end, until none is left.
  const cuts = { made: 0, beforeCommit: 0, done: false };
  proxy.shorten = (messages) => {
    // Cuts in a row would stop the chain until the next claim.
    if (cuts.done || proxy.chained() % 3 > 0) return undefined;
    const left = messages.length - cuts.made++;
    cuts.done = left <= 0;
    if (left < upToCommit(messages)) cuts.beforeCommit++;
    return Math.max(0, left);
  };
  const report = await invoke();
  expect([cuts.done, cuts.beforeCommit > 5, cuts.made - cuts.beforeCommit > 10]).toEqual([true, true, true]);
  await expectEachOnce();
  // A job whose COMMIT was not confirmed cannot know that it has committed.
  expect(report).toMatchObject({ handled: 300 - cuts.beforeCommit, lost: cuts.beforeCommit });
  // Only a cut behind the whole answer can reach the next job, whose transaction was confirmed by then.
  expect(starts.length).toBeLessThanOrEqual(301);
  await until(db.openTransactions, (count) => count === 0);
});

test('amid errors, cancels and ended sessions, a chained backlog takes effect once and in key order', async () => {
  steadyClock();
  const chance = random(7);
  const KEYS = 40;
  let earlier: { query(text: string): Promise<unknown> } | undefined;
  const late: unknown[] = [];
  const { proxy, invoke, written, expectEachOnce } = await backlog(240, {
    keys: KEYS,
    parallelism: 1,
    async before(_, { tx }) {
      if (earlier)
        late.push(await earlier.query("INSERT INTO effects (id) VALUES ('-1')").catch(() => 'refused'));
      earlier = tx;
      const roll = chance();
      if (roll < 0.03) throw new Error('flaky');
      if (roll < 0.06) await tx.query('SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(10)');
      else if (roll < 0.09) await db.endSession(tx);
    },
  });
  await until(
    () => invoke().then(() => db.count('inbox', { state: 2 })),
    (count) => count === 240,
    300_000,
  );
  expect(proxy.chained()).toBeGreaterThan(60);
  expect(new Set(late)).toEqual(new Set(['refused']));
  await expectEachOnce();
  const order = await written();
  for (const [at, n] of order.entries()) expect(order.indexOf(n - KEYS)).toBeLessThan(at);
  await until(db.openTransactions, (count) => count === 0);
});

test('no transaction outlasts a run whose last jobs never start', async () => {
  stopClock();
  const validate = (value: unknown) => (starts.length < 30 ? { value } : { issues: [{ message: 'no' }] });
  const schema = { '~standard': { version: 1, vendor: 'test', validate } };
  const { proxy, invoke, starts } = await backlog(34, { parallelism: 1, schema });
  expect(await invoke()).toMatchObject({ handled: 30, failed: 4 });
  expect([proxy.rollbacks(), await db.openTransactions()]).toEqual([1, 0]);
});

test('a hold ends a chained backlog, and leaves no transaction open', async () => {
  stopClock();
  const { proxy, invoke } = await backlog(80, {
    before: (n) => n === 50 && Promise.reject(new Throttled(600)),
  });
  await invoke();
  expect([proxy.chained() > 0, await db.openTransactions()]).toEqual([true, 0]);
});

test("a store of the application's own is never chained, because its tx has no guard", async () => {
  stopClock();
  const { proxy } = await backlog(40, {});
  const database = connect({ url: proxy.url }, { max: 5 });
  onTestFinished(() => database.end());
  const store = postgresInboxStore(database);
  const handler = onOwnStore({ messageType: 'order.placed', store }, () => {});
  expect(await handler({ sweep: true })).toMatchObject({ handled: 40 });
  expect(proxy.chained()).toBe(0);
});

test.each([1, 4])(
  "on one connection, %i slots wait while a job's failure is written, and the backlog drains",
  async (parallelism) => {
    steadyClock();
    await sql(`CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.5); RETURN NEW; END';
      CREATE TRIGGER dawdle BEFORE UPDATE ON inbox_messages FOR EACH ROW WHEN (NEW.last_error IS NOT NULL) EXECUTE FUNCTION dawdle()`);
    onTestFinished(() => sql('DROP FUNCTION dawdle CASCADE'));
    const { invoke, written } = await backlog(60, {
      url: urlAs(db.url, role, 'p'),
      parallelism,
      retry: { firstSeconds: 200 },
      before: (n) => n === 30 && Promise.reject(new Error('no')),
    });
    expect(await invoke()).toMatchObject({ handled: 59, retried: 1, released: 0, unavailable: undefined });
    expect(await written()).toHaveLength(59);
  },
);

test('on as many connections as slots, a slow claim closes no slot', async () => {
  steadyClock();
  await sql(`ALTER ROLE ${role} CONNECTION LIMIT 2`);
  onTestFinished(() => sql(`ALTER ROLE ${role} CONNECTION LIMIT 1`));
  const database = connect({ url: urlAs(db.url, role, 'p') }, { max: 5 });
  onTestFinished(() => database.end().then(noSession));
  const first = await database.begin(limits);
  const { promise: claimed, resolve: endClaim } = Promise.withResolvers<void>();
  await new Promise((borrowed) => void database.withClient(() => Promise.all([borrowed(0), claimed])));

  // One job waits for the claim's connection. Another would have to wait for a handler, so it is refused.
  const jobs = [database.begin(limits), database.begin(limits)];
  await expect(Promise.race(jobs)).rejects.toMatchObject({ code: '53300' });
  endClaim();
  const second = await Promise.any(jobs);
  await expect(database.begin(limits)).rejects.toMatchObject({ code: '53300' });
  await Promise.all([first.rollback(), second.rollback()]);
});

test('a server whose last connection another job has does not count as down', async () => {
  steadyClock();
  const database = connect({ url: urlAs(db.url, role, 'p') });
  onTestFinished(() => database.end().then(noSession));
  const job = await database.begin(limits);
  const borrowed = job.tx.query('SELECT pg_sleep(0.5)').then(() => job.rollback());
  expect(await postgresInboxStore(database).reachable()).toBe(true);
  await borrowed;
});
