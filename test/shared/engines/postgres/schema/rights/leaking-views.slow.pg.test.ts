/** The owner has `BYPASSRLS`, as on Supabase and Neon. `test/faults/row-security.stack.test.ts` deploys a whole stack that way. */
import { beforeEach, expect, test } from 'vitest';
import { startRightsServer } from '../../../../../support/rights.ts';

const { version, sql, deploy } = await startRightsServer();
const IN_BERLIN = "SET app.tenant = 'berlin';";

beforeEach(async () => {
  await sql('postgres', 'ALTER ROLE master BYPASSRLS');
  await sql(
    'master',
    `CREATE TABLE members AS SELECT unnest('{berlin,sydney}'::text[]) AS tenant;
     ALTER TABLE members ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
     CREATE POLICY own ON members USING (tenant = current_setting('app.tenant', true));
     CREATE SCHEMA hidden; CREATE VIEW hidden.active AS TABLE members`,
  );
});

test('a view that no function can read is not refused', async () => {
  await sql('master', 'GRANT SELECT ON hidden.active TO PUBLIC');
  expect(await deploy()).toEqual([]);
});

test('a view is refused behind other views, and one of its remedies lets it show every row', async () => {
  await sql(
    'master',
    'CREATE VIEW hidden.middle AS TABLE hidden.active; CREATE VIEW shown AS TABLE hidden.middle',
  );
  await expect(deploy()).rejects.toThrow(/owner master bypasses .*: hidden.active \(on public.members\)\. /);

  await sql('master', 'ALTER TABLE members NO FORCE ROW LEVEL SECURITY');
  expect(await deploy()).toEqual([]);
  expect(await sql('producer', `${IN_BERLIN} TABLE shown`)).toHaveLength(2);
});

test('a view is refused if only a listed role can read one of its columns', async () => {
  await sql(
    'master',
    'CREATE ROLE staff; GRANT USAGE ON SCHEMA hidden TO staff; GRANT SELECT (tenant) ON hidden.active TO staff',
  );
  await expect(deploy({ roles: ['staff'] })).rejects.toThrow('hidden.active (on public.members)');
});

test.runIf(version >= 15)(
  'the advised statement keeps a tenant to its rows, also behind a view',
  async () => {
    await sql('master', 'CREATE VIEW shown AS TABLE hidden.active');
    const refusal = await deploy().catch((error) => error.message);
    await sql('master', /ALTER VIEW .*?;/.exec(refusal)?.[0] ?? expect.fail(refusal));
    expect(await deploy()).toEqual([]);
    expect(await sql('producer', `${IN_BERLIN} TABLE shown`)).toEqual([{ tenant: 'berlin' }]);
  },
);

test("a view on an extension's own table is not refused", async () => {
  await sql('master', 'CREATE VIEW shown AS TABLE members');
  await sql('postgres', 'ALTER EXTENSION plpgsql ADD TABLE members');
  await expect(deploy({ tables: ['shown'] })).resolves.toEqual([]);
});

test('a view of an ordinary owner is not refused, and obeys', async () => {
  await sql('postgres', 'ALTER ROLE master NOBYPASSRLS');
  await sql('master', 'CREATE VIEW shown AS TABLE hidden.active');
  expect(await deploy()).toEqual([]);
  expect(await sql('producer', `${IN_BERLIN} TABLE shown`)).toEqual([{ tenant: 'berlin' }]);
});
