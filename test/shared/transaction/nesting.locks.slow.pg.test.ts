/** On one connection, a lock makes no nested transaction wait. */
import { afterAll, expect, test } from 'vitest';
import {
  asPool,
  closeConnections,
  inboxHandler,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';

const db = await createMigratedDatabase();
await db.pool.query(
  'CREATE TABLE accounts (id int, "for" int, "update" int); INSERT INTO accounts VALUES (1)',
);
afterAll(() => closeConnections().then(db.drop));
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });

/** Runs lines of `sender: SQL` in a job, which catches their errors. Lines that are joined by `&` are sent at once. */
async function outcomeOf(lines: string): Promise<string> {
  await db.pool.query('DELETE FROM inbox_messages');
  const job = { source: 'shop', id: 'a', messageType: 'job', payload: {} };
  await withTransaction(({ inbox }) => inbox.add(job), { settings });
  await inboxHandler({ settings, messageType: 'job' }, async (_, { tx }) => {
    const pool = asPool(tx);
    const senders = { tx, a: await pool.connect(), b: await pool.connect(), pool };
    for (const step of lines.split(' | ')) {
      const sent = step.split(' & ').map((line) => line.split(': '));
      await Promise.allSettled(sent.map(([name, text]) => senders[name].query(text)));
    }
  })({});
  const [{ state, last_error }] = (await db.pool.query('TABLE inbox_messages')).rows;
  return state === 2 ? 'committed' : `${state === 3 ? 'Failed' : 'waiting'}: ${last_error}`;
}

const REFUSED = /^Failed: .*both asked for a lock/;
const LOCK = 'SELECT * FROM accounts FOR UPDATE';
const overlapping = (text: string) =>
  `a: BEGIN | a: ${text} | b: BEGIN | b: ${text} | b: ${text} | b: COMMIT | a: COMMIT`;

test.each([
  LOCK,
  'select id from accounts for /* now */ no key update of accounts nowait',
  'SELECT id FROM accounts FOR SHARE',
  'WITH one AS (SELECT id FROM accounts FOR UPDATE) SELECT * FROM one',
  'SELECT pg_advisory_xact_lock(1)',
  'SELECT pg_catalog.pg_try_advisory_xact_lock(1)',
  'SELECT pg_advisory_lock(1), pg_advisory_unlock(1)',
  'LOCK TABLE accounts',
])('two overlapping transactions that send %s fail their message at once', async (text) => {
  expect(await outcomeOf(overlapping(text))).toMatch(REFUSED);
});

test('two transactions that begin at once on tx itself are refused too', async () => {
  const lines = `tx: BEGIN & tx: BEGIN | tx: ${LOCK} & tx: ${LOCK} | tx: COMMIT & tx: COMMIT`;
  expect(await outcomeOf(lines)).toMatch(REFUSED);
});

test.each([
  ['words in a string', overlapping("SELECT 'ready for update', 'pg_advisory_xact_lock'")],
  ['quoted names', overlapping('SELECT "for" "update" FROM accounts')],
  [
    'a statement that locks and writes',
    overlapping(`UPDATE accounts SET id = 1 WHERE id IN (SELECT id FROM accounts FOR UPDATE)`),
  ],
  ['locks in turn', `a: BEGIN | a: ${LOCK} | b: BEGIN | a: COMMIT | b: ${LOCK} | b: COMMIT`],
  [
    'two locks of one transaction',
    `a: BEGIN | b: BEGIN | a: ${LOCK} | a: SAVEPOINT s | a: ${LOCK} | a: COMMIT | b: COMMIT`,
  ],
  [
    'a transaction inside another',
    `tx: BEGIN | tx: ${LOCK} | tx: BEGIN | tx: ${LOCK} | tx: COMMIT | tx: COMMIT`,
  ],
  ["a lock of the handler's own", `tx: ${LOCK} | a: BEGIN | a: ${LOCK} | pool: ${LOCK} | a: COMMIT`],
])('%s can commit', async (_, lines) => {
  expect(await outcomeOf(lines)).toBe('committed');
});
