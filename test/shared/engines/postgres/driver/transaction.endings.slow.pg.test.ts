/** Seeded transactions that change their session, and then end in every way we know. `RELAYBOX_TEST_PROGRAMS` sets how many. */
import middy from '@middy/core';
import * as fc from 'fast-check';
import pg from 'pg';
import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  closeConnections,
  inboxHandler,
  sqsConsumer,
  transactional,
  withTransaction,
} from '../../../../../shared/lambda/postgres/index.ts';
import { lambdaContext, sqsEvent } from '../../../../../shared/testing/events.ts';
import { hang, stopClock } from '../../../../support/clock.ts';
import { isDeep } from '../../../../support/depth.ts';
import { postgres } from '../../../../support/engine/postgres.ts';
import { order, settingsAt } from '../../../../support/engine/tour.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';
import { OLD_STRINGS, unseen } from '../../../../support/unseen-ending.ts';
import { until } from '../../../../support/until.ts';

const numRuns = Number(process.env['RELAYBOX_TEST_PROGRAMS'] ?? (isDeep ? 60 : 10));
const db = await postgres.createDatabase();
const settings = settingsAt(db.url);
beforeEach(() => db.clear());
afterEach(() => closeConnections());
afterAll(() => db.drop());

const TIMEOUT_SECONDS = 900;
const context = () => lambdaContext({ timeoutSeconds: TIMEOUT_SECONDS });
const ignore = () => undefined;

/** Each runs `work` in a transaction. */
const ENTRIES = {
  withTransaction: (work) => withTransaction(({ tx }) => work(tx), { settings, context: context() }),
  'transactional()': (work) =>
    middy({ timeoutEarlyInMillis: 0 })
      .use(transactional({ settings }))
      .handler((_, { relaybox }) => work(relaybox.tx))({}, context()),
  sqsConsumer: (work) => sqsConsumer({ settings }, (_, { tx }) => work(tx))(sqsEvent(order()), context()),
  async inboxHandler(work) {
    await db.clear('inbox');
    await db.inbox.ingest([inboxRow()]);
    const options = { messageType: 'order.placed', parallelism: 1, settings };
    await inboxHandler(options, (_, { tx }) => work(tx))({}, context());
  },
};

const PRODUCERS = ['withTransaction', 'transactional()'];

/** Each is a statement of PL/pgSQL. */
const STATES = [
  'SET search_path = acme, public',
  'SET ROLE pg_monitor',
  "PERFORM set_config('app.tenant', 'acme', false)",
  "UPDATE pg_settings SET setting = '7MB' WHERE name = 'work_mem'",
  'CREATE TEMP TABLE IF NOT EXISTS staging (n int)',
  "EXECUTE format('DECLARE %I CURSOR WITH HOLD FOR SELECT 1', gen_random_uuid())",
  'LISTEN news',
  'PERFORM pg_advisory_lock_shared(7)',
];

/** Ways to make a state that no reader of the text can see. The trigger fires at the COMMIT. */
const hiddenIn = (n: number) => [
  `SELECT public.f${n}()`,
  `CALL public.p${n}()`,
  `INSERT INTO public.t${n} DEFAULT VALUES`,
];
const routines = STATES.map(
  (state, n) => `CREATE FUNCTION f${n}() RETURNS void LANGUAGE plpgsql AS $$ BEGIN ${state}; END $$;
    CREATE PROCEDURE p${n}() LANGUAGE plpgsql AS $$ BEGIN ${state}; END $$;
    CREATE FUNCTION g${n}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${state}; RETURN NULL; END $$;
    CREATE TABLE t${n} (); GRANT INSERT ON t${n} TO PUBLIC;
    CREATE CONSTRAINT TRIGGER t AFTER INSERT ON t${n} INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION g${n}()`,
);
await db.sql({ postgres: routines.join(';'), sqlserver: '' });

const CHANGES = [
  'SET search_path = acme, public',
  'SET LOCAL search_path = acme, public',
  'SET ROLE pg_monitor',
  'SET LOCAL ROLE pg_monitor',
  'SET SESSION AUTHORIZATION pg_monitor',
  "SET TIME ZONE 'Pacific/Chatham'",
  "SET app.tenant = 'acme'",
  'SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY',
  "SELECT set_config('app.tenant', 'acme', false)",
  "SELECT set_config('role', 'pg_monitor', false)",
  "DO $$ BEGIN SET work_mem = '7MB'; END $$",
  "DO $$ BEGIN EXECUTE 'SET work_mem = ''7MB'''; END $$",
  "DO $$ BEGIN PERFORM set_config('app.tenant', 'acme', false); END $$",
  ...STATES.flatMap((_, n) => hiddenIn(n)),
];

const submit = (tx, text: string) =>
  new Promise((resolve, reject) => tx.query(new pg.Query(text)).on('end', resolve).on('error', reject));

const WAYS = {
  query: (tx, text) => tx.query(text),
  'a query object': submit,
  async 'a nested transaction'(tx, text) {
    for (const each of ['BEGIN', text, 'COMMIT']) await tx.query(each);
  },
};

const fail = () => Promise.reject(new Error('as asked'));

const SLOW_START = "DO $$ BEGIN RAISE NOTICE 'started'; END $$; SELECT pg_sleep(0.02)";

/** Throws while the server runs a script that commits. */
async function throwBeside(send, tx, script: string): Promise<never> {
  await tx.query(OLD_STRINGS);
  const started = new Promise((resolve) => tx.once('notice', resolve));
  await Promise.race([started, send(tx, `${SLOW_START}; ${script}; ${unseen('COMMIT')}`).catch(ignore)]);
  return await fail();
}

/** `tx` would refuse an ending that it can see. */
async function endUnseen(tx, script: string, ending: string, send = WAYS.query) {
  await tx.query(OLD_STRINGS);
  return await send(tx, `${script}; ${unseen(ending)}`);
}

/** `script` is a last change, which goes in the same text as the ending. */
const ENDINGS = {
  commit: (tx, script) => tx.query(script),
  throw: (tx, script) => tx.query(script).then(fail),
  'a failed statement': (tx, script) => tx.query(`${script}; SELECT 1 / 0`),
  'a failed statement that is caught': (tx, script) => tx.query(`${script}; SELECT 1 / 0`).catch(ignore),
  "the server's timeout": (tx, script) =>
    tx.query(`${script}; SET LOCAL statement_timeout = 1; SELECT pg_sleep(600)`),
  'a refused COMMIT': (tx, script) => tx.query(script).then(() => tx.query('SELECT 1; COMMIT').catch(ignore)),
  'its own COMMIT': (tx, script) => endUnseen(tx, script, 'COMMIT'),
  'its own COMMIT, whose error is caught': (tx, script) => endUnseen(tx, script, 'COMMIT').catch(ignore),
  'its own COMMIT, and a failed statement': (tx, script) => endUnseen(tx, script, 'END; SELECT 1 / 0'),
  'its own COMMIT, and a new transaction': (tx, script) => endUnseen(tx, script, 'COMMIT AND CHAIN'),
  'its own COMMIT in a query object': (tx, script) => endUnseen(tx, script, 'COMMIT', submit).then(fail),
  'its own ROLLBACK before a change': (tx, script) => endUnseen(tx, script, `ROLLBACK; ${CHANGES[0]}`),
  'a throw beside its own COMMIT': (tx, script) => throwBeside(WAYS.query, tx, script),
  'a throw beside its own COMMIT in a query object': (tx, script) => throwBeside(submit, tx, script),
  async 'a commit behind a statement that pg has given up on'(tx, script, skip) {
    const started = new Promise((resolve) => tx.once('notice', resolve));
    const given = tx.query({ text: `${SLOW_START}; ${script}`, query_timeout: 1 }).catch(ignore);
    await Promise.race([started, given]);
    skip(1);
    await given;
  },
  "the invocation's timeout": async (tx, script, skip) => {
    await tx.query(script);
    skip(TIMEOUT_SECONDS * 1000);
    await hang();
  },
  async 'a cut'(tx, script) {
    await tx.query(script);
    await db.endSession(tx);
  },
};

const ORDINARY = ['throw', 'a failed statement', "the server's timeout"];

/** Relaybox sets these three for each transaction, to the time that is left. */
const SESSION = `SELECT current_user, session_user, to_regclass('staging') AS temporary,
  ARRAY(SELECT name FROM pg_cursors) AS cursors, ARRAY(SELECT pg_listening_channels()) AS channels,
  ARRAY(SELECT objid FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()) AS locks,
  coalesce(current_setting('app.tenant', true), '') AS tenant,
  (SELECT json_object_agg(name, setting) FROM pg_settings
   WHERE context = 'user' AND name NOT IN ('statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout')
     AND name NOT LIKE 'plpgsql.%') AS settings`;

async function isOpen(pid: number): Promise<boolean> {
  const rows = await db.sql({ postgres: `SELECT FROM pg_stat_activity WHERE pid = ${pid}`, sqlserver: '' });
  return rows.length > 0;
}

const change = fc.constantFrom(...CHANGES);
const programs = fc.record({
  before: fc.array(fc.tuple(fc.constantFrom(...Object.keys(WAYS)), change), { maxLength: 3 }),
  last: change,
  ending: fc.constantFrom(...Object.keys(ENDINGS)),
});
/** So that no seed misses an ending, or a way to send a change. */
const examples = [
  ...Object.keys(ENDINGS).map((ending) => ({ before: [], last: CHANGES[0], ending })),
  ...Object.keys(ENDINGS).map((ending) => ({
    before: [['query', 'SET LOCAL ROLE pg_monitor']],
    last: CHANGES[0],
    ending,
  })),
  ...CHANGES.map((text) => ({ before: [['a query object', text]], last: 'SELECT 1', ending: 'commit' })),
].map((program) => [program]);

describe.each(Object.entries(ENTRIES))('after a transaction of %s', (entry, enter) => {
  async function nextSession() {
    let session: object;
    await enter(async (tx) => {
      [session] = (await tx.query(SESSION)).rows;
    });
    return session;
  }

  test('the next one is like a fresh one, and an ordinary rollback keeps its connection', async () => {
    const skip = stopClock();
    const fresh = await nextSession();
    expect(fresh).toMatchObject({ tenant: '', settings: { search_path: '"$user", public' } });
    const property = fc.property(programs, async ({ before, last, ending }) => {
      let pid: number;
      const cutOff = Promise.withResolvers<void>();
      const entered = enter(async (tx) => {
        [{ pid }] = (await tx.query('SELECT pg_backend_pid() AS pid')).rows;
        for (const [way, text] of before) await WAYS[way](tx, text);
        await ENDINGS[ending](tx, last, (ms) => {
          skip(ms);
          // Nothing ends a producer's own code but Lambda.
          if (PRODUCERS.includes(entry)) cutOff.resolve();
        });
      });
      await Promise.race([entered.catch(ignore), cutOff.promise]);

      expect(await nextSession()).toEqual(fresh);
      if (ORDINARY.includes(ending)) expect(await isOpen(pid)).toBe(true);
      if (ending.includes('its own'))
        await until(
          () => isOpen(pid),
          (open) => !open,
        );
    });
    await fc.assert(property, { seed: 17, numRuns: examples.length + numRuns, examples, endOnFailure: true });
  });
});

test('a handler that throws beside its own COMMIT is not run again', async () => {
  await ENTRIES.inboxHandler((tx) => throwBeside(WAYS.query, tx, 'SELECT 1'));
  expect(await db.rows('inbox')).toMatchObject([
    { state: 3, last_error: expect.stringContaining('ended prematurely by COMMIT') },
  ]);
});

test("a rollback behind a statement that does not end closes the connection, and fills no queue of pg's", async () => {
  const skip = stopClock();
  const query = vi.spyOn(pg.Client.prototype, 'query');
  onTestFinished(() => query.mockRestore());
  const sent = () =>
    query.mock.calls.map(([config], n) => ({ text: config.text, to: query.mock.contexts[n] }));
  const run = ENTRIES.inboxHandler(async (tx) => {
    const started = new Promise((resolve) => tx.once('notice', resolve));
    tx.query(`${SLOW_START}, pg_sleep(600)`).catch(ignore);
    await started.then(fail);
  });
  const calls = await until(sent, (all) => all.some(({ text }) => text === ';'));
  const waiting = calls.find(({ text }) => text === ';');
  skip(2_000);
  await run;
  expect(sent().findLast(({ to }) => to === waiting.to).text).toBe(';');
  expect(await db.rows('inbox')).toMatchObject([{ state: 0, last_error: 'Error: as asked' }]);
});
