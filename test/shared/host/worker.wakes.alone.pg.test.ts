/** Every host here polls once in 15 minutes, so only a wake can make a test pass. */

import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { promisify } from 'node:util';
import pg from 'pg';
import { afterAll, afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { postgresInbox, postgresOutbox } from '../../../shared/engines/postgres/index.ts';
import * as own from '../../../shared/host/own.ts';
import { type Host, startHandlers, startRelay } from '../../../shared/host/postgres.ts';
import { postgres } from '../../../shared/lambda/postgres/engine.ts';
import {
  closeConnections,
  createIngest,
  inboxHandler,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import { HostWakes } from '../../../shared/lambda/runtime/host-wakes.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import type { Publisher } from '../../../shared/publish/publisher.ts';
import { MemoryOutboxStore } from '../../../shared/store-suite/memory/outbox-store.ts';
import { OutboxTables } from '../../../shared/store-suite/memory/outbox-tables.ts';
import { sqsEvent } from '../../../shared/testing/events.ts';
import { steadyClock } from '../../support/clock.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { tcpProxy } from '../../support/tcp-proxy.ts';
import { watchWarnings } from '../../support/warnings.ts';

const db = await createMigratedDatabase({}, { schema: 'shop' });
const env = { RELAYBOX_DATABASE_URL: db.url, RELAYBOX_SCHEMA: 'shop', RELAYBOX_NOTIFY: 'true' };
const settings = readSettings(env);
const RARELY = { pollSeconds: 900, timeoutSeconds: 900, drainSeconds: 0, stopOnSignals: false };

const PROCESSED = 'SELECT FROM shop.inbox_messages WHERE state = 2';

let hosts: Host[];
/** The types of the messages that reached a handler or the broker. */
let seen: string[];

beforeEach(steadyClock);
beforeEach(async () => {
  [hosts, seen] = [[], []];
  await db.pool.query('TRUNCATE shop.inbox_messages, shop.inbox_keys, shop.outbox_messages');
});
afterEach(async () => {
  await Promise.all(hosts.map((host) => host.stop()));
  await closeConnections();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});
afterAll(() => db.drop());

const job = (messageType = 'job', more = {}) => ({
  source: 'app',
  id: randomUUID(),
  messageType,
  payload: {},
  ...more,
});
const event = { destination: 'orders', messageType: 'event', payload: {} };
const addJob = (...given: Parameters<typeof job>) =>
  withTransaction(({ inbox }) => inbox.add(job(...given)), { settings });
const addEvent = (more = {}) =>
  withTransaction(({ outbox }) => outbox.add({ ...event, ...more }), { settings });
const note = ({ messageType }: { messageType: string }) => void seen.push(messageType);
const handlerOf = (messageType: string, more = {}) => inboxHandler({ messageType, settings, ...more }, note);
const sees = (...types: string[]) => expect.poll(() => seen.toSorted()).toEqual(types);

const broker: Publisher<string> = {
  limits: { entries: 10, callBytes: 1_000, ordered: false },
  prepare: ({ messageType }) => ({ entry: messageType, bytes: 1 }),
  async send(entries) {
    seen.push(...entries);
    return entries.map(() => ({ kind: 'published' }));
  },
  classify: () => ({ kind: 'unavailable', reason: 'down' }),
};
const destinations = new Map([['orders', broker]]);

async function sessions(where: string, { pool } = db): Promise<number | null> {
  return (await pool.query(`SELECT FROM pg_stat_activity WHERE datname = current_database() AND ${where}`))
    .rowCount;
}
const listeners = (on = db) => sessions("query = 'LISTEN relaybox'", on);

/** Waits for the end of the runs that are under way, which would find a message without a wake. */
async function atRest(on = db): Promise<void> {
  await expect.poll(() => listeners(on)).toBe(1);
  await expect
    .poll(() => sessions("application_name LIKE 'relaybox%' AND state_change > now() - interval '0.2 s'", on))
    .toBe(0);
}

async function runHandlers(...handlers: ReturnType<typeof handlerOf>[]): Promise<void> {
  hosts.push(await startHandlers({ ...RARELY, handlers }));
  await atRest();
}

async function runRelay(more = {}): Promise<void> {
  hosts.push(await startRelay({ ...RARELY, settings, destinations, ...more }));
  await atRest();
}

/** Takes away the timers of one length, such as those with which a run looks for work by itself. */
function withoutTimersOf(ms: number): void {
  const real = setTimeout;
  vi.spyOn(globalThis, 'setTimeout').mockImplementation((call, given, ...rest) =>
    real(call, given === ms ? 900_000 : given, ...rest),
  );
}

test('a commit in another process wakes the relay and the handler, which share a listener until both have stopped', async () => {
  await Promise.all([runRelay(), runHandlers(handlerOf('job'))]);
  const program = `import { withTransaction } from './shared/lambda/postgres/index.ts';
    await withTransaction(async ({ inbox, outbox }) => {
      await inbox.add(${JSON.stringify(job())});
      await outbox.add(${JSON.stringify(event)});
    });`;
  await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
    env: { ...process.env, ...env },
  });
  await sees('event', 'job');
  await hosts[0]?.stop();
  await atRest();
  await hosts[1]?.stop();
  await expect.poll(() => listeners()).toBe(0);
});

test('an application can wake both with pg_notify', async () => {
  await Promise.all([runRelay(), runHandlers(handlerOf('job'))]);
  await withTransaction(({ outbox }) => outbox.add(event), { settings: { ...settings, notify: false } });
  await db.pool.query("SELECT pg_notify('relaybox', 'shop/outbox')");
  await sees('event');
  await addJobInSilence();
  await db.pool.query("SELECT pg_notify('relaybox', 'shop/inbox')");
  await sees('event', 'job');
});

function addJobInSilence(messageType = 'job') {
  return withTransaction(({ inbox }) => inbox.add(job(messageType)), {
    settings: { ...settings, notify: false },
  });
}

test.for([['job'], ['job', 'other']])('messages start while a long handler runs (%#)', async (types) => {
  const handle = (message: { messageType: string }) =>
    seen.push(message.messageType) === 1 && new Promise(() => {});
  await runHandlers(inboxHandler(Object.fromEntries(types.map((type) => [type, { handle }])), { settings }));
  withoutTimersOf(2_000);
  await addJob();
  await sees('job');
  await addJob();
  await sees('job', 'job');
  await atRest();
  await addJobInSilence();
  await db.pool.query("SELECT pg_notify('relaybox', 'shop/inbox')");
  await sees('job', 'job', 'job');
});

test('a delayed job and its retry start when they come due', async () => {
  const failsOnce = inboxHandler({ messageType: 'job', settings, retry: { firstSeconds: 1 } }, (message) => {
    note(message);
    if (message.attempt === 1) throw new Error('Not this time');
  });
  await runHandlers(failsOnce);
  await addJob('job', { delaySeconds: 1 });
  await sees('job', 'job');
});

test.for(['scheduled', 'continuous'])(
  'a %s relay publishes a delayed message when it comes due',
  async (mode) => {
    await runRelay({ relay: { mode, pollMs: 900_000 } });
    await addEvent({ delaySeconds: 1 });
    await sees('event');
  },
);

test("ingest wakes a handler, and that handler's follow-ups wake the next one and the relay", async () => {
  const first = inboxHandler(
    { messageType: 'first', settings, parallelism: 1 },
    async (_, { inbox, outbox }) => {
      await inbox.add(job());
      await outbox.add(event);
    },
  );
  await Promise.all([runRelay(), runHandlers(first, handlerOf('job'))]);
  await createIngest({ settings, source: 'partner' })(sqsEvent([{ messageType: 'first', payload: {} }]));
  await sees('event', 'job');
});

test("the end of a message wakes the handler of its key's next one", async () => {
  const first = inboxHandler({ messageType: 'first', settings }, () => atRest());
  await runHandlers(first, handlerOf('job'));
  const both = ['first', 'job'].map((type) => job(type, { partitionKey: 'k' }));
  await withTransaction(({ inbox }) => inbox.add(both), { settings });
  await sees('job');
});

test('after its connection was cut, a host finds what it has missed, and is woken again', async () => {
  await runHandlers(handlerOf('job'));
  await addJobInSilence();
  await db.pool.query(
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = $1 AND query = 'LISTEN relaybox'",
    [db.name],
  );
  await sees('job');
  await atRest();
  await addJob();
  await sees('job', 'job');
});

test('a message that is due and locked starts once its lock has ended', async () => {
  await addJob();
  const locker = await db.pool.connect();
  onTestFinished(() => locker.release());
  await locker.query('BEGIN; SELECT FROM shop.inbox_messages FOR UPDATE');
  // A busy loop would never come to rest. An idle function in the same worker must not restart it.
  const [locked, idle] = [handlerOf('job'), handlerOf('other')];
  await runHandlers((event, context) => locked(event, context).then(() => idle(event, context)));
  await locker.query('ROLLBACK');
  await sees('job');
});

test('a wake costs one round trip after the commit, also in a pool of one, and none without the variable', async () => {
  const requests: string[] = [];
  const proxy = await tcpProxy(db.url, undefined, (request) => {
    requests.push(String(request));
    return request;
  });
  onTestFinished(() => proxy.close());
  // A wake that is answered late would be sent again.
  withoutTimersOf(1_000);
  async function afterCommit(RELAYBOX_NOTIFY: string, adds: boolean): Promise<string[]> {
    const settings = readSettings({ ...env, RELAYBOX_DATABASE_URL: proxy.url, RELAYBOX_NOTIFY });
    await withTransaction(
      ({ tx, inbox, outbox }) =>
        adds ? Promise.all([inbox.add(job()), outbox.add(event)]) : tx.query('SELECT'),
      { settings, poolSize: 1 },
    );
    await closeConnections();
    return requests.splice(0).flatMap((request) => request.match(/COMMIT\b|NOTIFY/)?.[0] ?? []);
  }
  expect(await afterCommit('true', true)).toEqual(['COMMIT', 'NOTIFY']);
  expect(await afterCommit('true', false)).toEqual(['COMMIT']);
  expect(await afterCommit('', true)).toEqual(['COMMIT']);
});

test('a woken handler finds a message that is like the last one with one statement', async () => {
  const handler = handlerOf('job');
  const context = { hostWakes: new HostWakes() };
  onTestFinished(() => context.hostWakes.close());
  // Once the listener has connected, it wakes the worker. That would add a claim to whichever run it meets.
  const connected = new Promise((woken) => context.hostWakes.subscribe(woken));
  await handler({}, context);
  await connected;
  const query = vi.spyOn(pg.Client.prototype, 'query');
  const looks: number[] = [];
  for (let n = 0; n < 3; n++) {
    await addJobInSilence();
    query.mockClear();
    await handler({}, context);
    const texts = query.mock.calls
      .map(([{ text }]) => text)
      .filter((text) => /^\s*(WITH tenanted|BEGIN ISOLATION)/.test(text));
    looks.push(texts.findIndex((text) => text.startsWith('BEGIN')));
  }
  expect(looks.slice(1)).toEqual([1, 1]);
});

test('a run waits for the next wake after a message, but not beyond a due time or a stop', async () => {
  withoutTimersOf(2_000);
  await runHandlers(handlerOf('job'));
  const runs = vi.spyOn(HostWakes.prototype, 'listenFor');
  for (let sent = 1; sent <= 8; sent++) {
    await addJob();
    await expect.poll(() => db.pool.query(PROCESSED)).toMatchObject({ rowCount: sent });
  }
  // A wake that arrives just before the wait is followed by a new run.
  expect(runs.mock.calls.length).toBeLessThan(8);
  await addJob('job', { delaySeconds: 1 });
  await expect.poll(() => seen).toHaveLength(9);
  await hosts[0].stop();
});

test('after waiting for a wake, a run leases no more slow messages than it can start', async () => {
  withoutTimersOf(2_000);
  const slow = Promise.withResolvers<void>();
  const handler = inboxHandler({ messageType: 'job', settings, parallelism: 2 }, async (message) => {
    note(message);
    if (seen.length > 30) await slow.promise;
  });
  const addJobs = () =>
    withTransaction(({ inbox }) => inbox.add(Array.from({ length: 30 }, () => job())), { settings });
  await runHandlers(handler);
  await addJobs();
  await expect.poll(() => db.pool.query(PROCESSED)).toMatchObject({ rowCount: 30 });
  await atRest();
  await addJobs();
  await expect.poll(() => seen).toHaveLength(32);
  const leased = await db.pool.query('SELECT FROM shop.inbox_messages WHERE state = 1');
  slow.resolve();
  expect(leased.rowCount).toBe(2);
});

test('a handler that is built for each run listens only once', async () => {
  const listen = vi.spyOn(postgres, 'listen');
  await runHandlers((event, context) => handlerOf('job')(event, context));
  await addJob();
  await sees('job');
  expect(listen).toHaveBeenCalledOnce();
});

test('a wake() that can wake nothing warns once, and only with the variable', async () => {
  const warnings = watchWarnings();
  const wakeBoth = async (options = {}) => [
    await postgresInbox(options).wake(),
    await postgresOutbox(options).wake(),
  ];
  await wakeBoth();
  vi.stubEnv('RELAYBOX_NOTIFY', 'true');
  await wakeBoth({ wake: async () => {} });
  expect(warnings()).toEqual([]);
  await wakeBoth();
  expect(warnings()).toEqual([expect.stringContaining('wake() has no database connection')]);
});

test('on a store of your own, the variable gives one warning, and the host polls', async () => {
  const warnings = watchWarnings();
  const store = new MemoryOutboxStore(new OutboxTables());
  const survey = vi.spyOn(store, 'survey');
  hosts.push(await own.startRelay({ ...RARELY, pollSeconds: 0.01, store, settings, destinations }));
  await expect.poll(() => survey.mock.calls.length).toBeGreaterThan(3);
  expect(warnings()).toEqual([expect.stringContaining('RELAYBOX_NOTIFY works only on PostgreSQL')]);
});

test("hosts follow the database's name to a new server, while the old one stays up and read-only", async () => {
  // A second database stands for the old server, because notifications don't cross databases either.
  const old = await createMigratedDatabase({}, { schema: 'shop' });
  let target = old.name;
  let listenerLogins = 0;
  const name = await tcpProxy(old.url, undefined, (request) => {
    if (request.includes('relaybox listener')) listenerLogins += 1;
    return Buffer.from(request.toString('latin1').replace(old.name, target), 'latin1');
  });
  onTestFinished(() => name.close().then(old.drop));
  const settings = readSettings({ ...env, RELAYBOX_DATABASE_URL: name.url });
  hosts.push(await startHandlers({ ...RARELY, handlers: [handlerOf('job', { settings })] }));
  hosts.push(await startRelay({ ...RARELY, settings, destinations }));
  await atRest(old);

  await old.pool.query(`ALTER DATABASE ${old.name} SET default_transaction_read_only = on`);
  name.down();
  name.heal();
  listenerLogins = 0;
  // The name lags, so the listener first reaches the old server again.
  await expect.poll(() => listenerLogins).toBeGreaterThan(0);
  target = db.name;

  // If the cut hit a run, its worker backs off for up to 30 s, and then finds the first round without a wake.
  for (let round = 0; round < 2; round++) {
    await atRest();
    seen = [];
    await Promise.all([addJob(), addEvent()]);
    await expect.poll(() => seen.toSorted(), { timeout: 90_000 }).toEqual(['event', 'job']);
  }
});
