import { expect, onTestFinished, test } from 'vitest';
import { migrateOrCheck } from '../../../../../shared/engines/common/admin.ts';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import { operate } from '../../../../../shared/operations/operate.ts';
import type { DoctorResponse } from '../../../../../shared/operations/responses.ts';
import { cli } from '../../../../support/cli.ts';
import { createDatabase } from '../../../../support/database.ts';

const anon = `anon_${process.pid}`;

/** A database in which `anon` gets every new object of `public`, as on Supabase. */
async function hosted(schema: string) {
  const { pool, url, drop } = await createDatabase();
  const admin = postgresAdmin.connect({ url }, { schema }, {});
  await pool.query(`CREATE ROLE ${anon}`);
  onTestFinished(async () => {
    await admin.end();
    await pool.query(`DROP OWNED BY ${anon}; DROP ROLE ${anon}`);
    await drop();
  });
  for (const kind of ['TABLES', 'FUNCTIONS', 'SEQUENCES'])
    await pool.query(`ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON ${kind} TO ${anon}`);
  const { warnings } = await migrateOrCheck(admin, {});
  const found = async (name = 'privileges') => {
    const { findings } = (await operate(admin.operations, { command: 'doctor' })) as DoctorResponse;
    return findings.filter(({ check, severity }) => check === name && severity !== 'ok');
  };
  return { pool, url, warnings, found };
}

const statementsIn = (todo = '') => todo.match(/REVOKE .*?;/g) ?? [];

test('migrate and the doctor name a role with default privileges, until it holds only what it needs', async () => {
  const { pool, warnings, found } = await hosted('public');
  expect(warnings).toEqual([
    expect.stringContaining(`${anon} has rights on Relaybox's tables, sequences, functions`),
  ]);

  const [tables = '', ...others] = statementsIn((await found())[0]?.todo);
  await pool.query(tables);
  expect(await found()).toMatchObject([{ what: expect.stringContaining("Relaybox's sequences, functions") }]);
  await pool.query(others.join(' '));
  expect(await found()).toEqual([]);

  await pool.query(postgresAdmin.grantsSql({}, 'handler', anon).join('\n'));
  expect(await found()).toEqual([]);
});

test('a schema of its own gives no warning, until PUBLIC gets a right', async () => {
  const { pool, warnings, found } = await hosted('relaybox');
  expect(warnings).toBeUndefined();
  expect(await found()).toEqual([]);

  await pool.query('GRANT EXECUTE ON FUNCTION relaybox.relaybox_add TO PUBLIC');
  const [finding] = await found();
  expect(finding?.what).toContain('through PUBLIC');
  await pool.query(statementsIn(finding?.todo).join(' '));
  expect(await found()).toEqual([]);
});

test('the advice on row-level security keeps it on, and clears the finding', async () => {
  const { pool, found } = await hosted('public');
  await pool.query('ALTER TABLE outbox_messages ENABLE ROW LEVEL SECURITY');
  const { todo = '' } = (await found('row-security'))[0] ?? {};
  expect(todo).not.toMatch(/disable/i);
  await pool.query(todo.slice(todo.indexOf('CREATE POLICY')).replace('<logins>', 'CURRENT_USER'));
  expect(await found('row-security')).toEqual([]);
});

test('advice to migrate names the schema that the command found', async () => {
  const { pool, url } = await hosted('relaybox');
  await pool.query('DROP TABLE relaybox.inbox_receipts');
  expect((await cli(['doctor', '--url', url])).stderr).toContain('Add --schema relaybox when you run');
});
