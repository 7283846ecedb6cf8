/** On SQL Server, only a login with VIEW SERVER STATE could ask what a transaction has written. So the texts decide. */
import { expect, test } from 'vitest';
import { entryServer, sqlServerEntries, type Work } from '../../support/sqlserver-entries.ts';

const failure = new Error('No user 2');

async function returnFailureAfter(work: Work): Promise<[outcome: unknown, sent: string]> {
  const { settings, sent } = await entryServer([], undefined);
  const returned = sqlServerEntries.withTransaction((tx) => work(tx).then(() => failure), settings);
  return [await returned.catch(({ name }) => name), sent()];
}

test.each<[string, Work]>([
  ['a read', (tx) => tx.query('SELECT clock FROM users WITH (NOLOCK)', [])],
  ["a request's read", (tx) => tx.request().query('SELECT id FROM users')],
  ['a nested read', (tx) => tx.begin().then(() => tx.query('SELECT 1', []).then(() => tx.commit()))],
])('a returned failure is passed on after %s', async (_, work) => {
  expect(await returnFailureAfter(work)).toEqual([failure, '']);
});

test.each<[string, Work]>([
  ['a write', (tx) => tx.query('UPDATE users SET name = 1', [])],
  ['a write behind a read', (tx) => tx.request().query('SELECT 1 DELETE users')],
  ['a write behind a savepoint', (tx) => tx.query('SAVE TRANSACTION mine; DELETE users', [])],
  ['a row lock', (tx) => tx.query('SELECT id FROM users WITH (UPDLOCK)', [])],
  ['a procedure', (tx) => tx.request().execute('find_user')],
])('a returned failure is refused after %s', async (_, work) => {
  expect(await returnFailureAfter(work)).toEqual(['WrongReturn', '']);
});
