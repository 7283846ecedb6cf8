/** Runs the manual's section on row-level security. */
import { execFile } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { extract, startProject } from '../support/guides.ts';
import { startRightsServer } from '../support/rights.ts';

const { sql, apply, deploy } = await startRightsServer();
const page = readFileSync('docs/security.md', 'utf8');
const policies = /^```sql\n(.*?)^```/ms.exec(page)?.[1] ?? '';
const SEED = "INSERT INTO members VALUES ('berlin', 'Ann', now()), ('sydney', 'Bob', now());";
const IN_BERLIN = "SET app.tenant = 'berlin'; SELECT name FROM members";

/** Runs the section's test in the start guide's project, and resolves to its output. */
async function runTest(edit = (job: string) => job): Promise<string> {
  const cwd = startProject('../security');
  cpSync(extract('../security'), cwd, { recursive: true });
  const job = `${cwd}/functions/remove-expired.ts`;
  writeFileSync(job, edit(readFileSync(job, 'utf8')));
  writeFileSync(`${cwd}/vitest.config.js`, 'export default { test: { globals: true, maxWorkers: 1 } };');
  const vitest = [resolve('node_modules/vitest/vitest.mjs'), 'run', '--no-color'];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, vitest, { cwd }).catch(
    (error) => error,
  );
  return stdout + stderr;
}

test('its test passes', async () => {
  expect(await runTest()).toMatch(/Tests +1 passed/);
});

test('its test fails if the job forgets its role', async () => {
  const output = await runTest((job) => job.replace('SET LOCAL ROLE sweeper', 'SELECT'));
  expect(output).toMatch(/Tests +1 failed/);
  expect(output).toContain('"name": "Bob"');
});

test('a job without a tenant fails, also on a connection that has had one', async () => {
  const logins = { tables: ['members'], roles: ['gate'] };
  await apply({ '1.sql': policies + SEED }, logins);
  await deploy(logins);
  for (const before of ['', "BEGIN; SET LOCAL app.tenant = 'berlin'; COMMIT;"])
    await expect(sql('producer', `${before} DELETE FROM members`)).rejects.toThrow('has set no tenant');
});

test("the sweeper's policy may leave rows out", async () => {
  const logins = { tables: ['members'], roles: ['gate'] };
  const narrow = "ALTER POLICY all_tenants ON members USING (name = 'Bob');";
  await apply({ '1.sql': policies + SEED + narrow }, logins);
  await deploy(logins);
  expect(await sql('producer', 'SET ROLE sweeper; SELECT name FROM members')).toEqual([{ name: 'Bob' }]);
});

test('deployed by a master that is no superuser, only the gate keeps the tenants apart', async () => {
  const logins = { tables: ['members'], roles: ['gate'] };
  await apply({ '1.sql': policies + SEED }, logins);
  await deploy(logins);
  expect(await sql('producer', IN_BERLIN)).toEqual([{ name: 'Ann' }]);
  expect(await sql('producer', `SET ROLE sweeper; ${IN_BERLIN}`)).toHaveLength(2);

  await deploy({ ...logins, roles: ['sweeper'] });
  expect(await sql('producer', IN_BERLIN)).toHaveLength(2);
});

test('its way to create a role can be repeated', async () => {
  const block = /`(DO \$\$.*?)`/.exec(page)?.[1];
  await apply({ '1.sql': `${block};`, '2.sql': `${block};` });
  expect(await sql('master', "SELECT FROM pg_roles WHERE rolname = 'sweeper'")).toHaveLength(1);
});
