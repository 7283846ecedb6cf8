/** On one connection, a lock makes no nested transaction wait. */
import { afterAll, beforeEach, expect, test, vi } from 'vitest';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { watchWarnings } from '../../support/warnings.ts';

const db = await createMigratedDatabase();
await db.pool.query(
  'CREATE TABLE accounts (id int, "for" int, "update" int); INSERT INTO accounts VALUES (1)',
);
afterAll(() => db.drop());
// A process gives the warning only once.
beforeEach(() => void vi.resetModules());

/** Runs lines of `sender: SQL`, and returns the warnings. Lines that are joined by `&` are sent at once. */
async function warningsOf(lines: string): Promise<string[]> {
  const { asPool, closeConnections, withTransaction } = await import(
    '../../../shared/lambda/postgres/index.ts'
  );
  const { readSettings } = await import('../../../shared/lambda/settings/environment.ts');
  const warnings = watchWarnings();
  const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
  await withTransaction(
    async ({ tx }) => {
      const pool = asPool(tx);
      const senders = { tx, a: await pool.connect(), b: await pool.connect(), pool };
      for (const step of lines.split(' | ')) {
        const sent = step.split(' & ').map((line) => line.split(': '));
        await Promise.all(sent.map(([name, text]) => senders[name].query(text)));
      }
    },
    { settings },
  ).finally(closeConnections);
  return warnings();
}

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
])('two overlapping transactions that send %s commit, with one warning', async (text) => {
  expect(await warningsOf(overlapping(text))).toEqual([expect.stringMatching(/lock.*update can be lost/)]);
});

test('two transactions that begin at once on tx itself get the warning too', async () => {
  const lines = `tx: BEGIN & tx: BEGIN | tx: ${LOCK} & tx: ${LOCK} | tx: COMMIT & tx: COMMIT`;
  expect(await warningsOf(lines)).toHaveLength(1);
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
])('there is no warning for %s', async (_, lines) => {
  expect(await warningsOf(lines)).toEqual([]);
});
