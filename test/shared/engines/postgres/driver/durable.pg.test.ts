import { afterAll, afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { execute } from '../../../../../shared/engines/postgres/driver/execute.ts';
import { runnerOn } from '../../../../../shared/engines/postgres/operations/runner.ts';
import { closeConnections, withTransaction } from '../../../../../shared/lambda/postgres/index.ts';
import { settingsAt } from '../../../../support/engine/tour.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const db = await createMigratedDatabase();
afterEach(() => closeConnections());
afterAll(() => db.drop());

const text = "SELECT current_setting('synchronous_commit') AS value";
const setDefault = (value: string) =>
  db.pool.query(`ALTER DATABASE ${db.name} SET synchronous_commit = '${value}'`);

describe.each([
  ['on a direct connection', db.url, false],
  ['with the settings for a pooler', `${db.url}?pgbouncer=true`, true],
])('%s', (_, url, pooled) => {
  const valueAfter = (first: string): Promise<string> =>
    withTransaction(
      async ({ tx }) => {
        await tx.query(first);
        return (await tx.query(text)).rows[0].value;
      },
      { settings: settingsAt(url) },
    );

  test.each([
    ['off', 'local'],
    ['on', 'on'],
    ['remote_apply', 'remote_apply'],
  ])('where synchronous_commit is %s, statements, transactions and commands use %s', async (given, value) => {
    await setDefault(given);
    const database = connect({ url }, { max: 1 });
    onTestFinished(() => database.end());
    expect((await execute(database, { text })).rows).toEqual([{ value }]);
    expect(await valueAfter('SELECT')).toBe(value);
    expect((await runnerOn(database, db.tables).write({ text }))[0]?.text('value')).toBe(value);
    // A pooler's other clients would inherit the session's value.
    expect((await database.query(text)).rows).toEqual([{ value: pooled ? given : value }]);
  });

  test.each([
    'SET LOCAL synchronous_commit = off',
    'SET synchronous_commit = off',
    'RESET synchronous_commit',
    'RESET ALL',
  ])('%s lowers the setting for its own transaction only', async (change) => {
    await setDefault('off');
    expect([await valueAfter(change), await valueAfter('SELECT')]).toEqual(['off', 'local']);
  });
});
