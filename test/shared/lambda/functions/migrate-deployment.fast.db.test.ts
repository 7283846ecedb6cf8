import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { migrateFor } from '../../../../shared/lambda/functions/migrate.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { cli } from '../../../support/cli.ts';
import { urlAs } from '../../../support/database.ts';
import { engine } from '../../../support/engine/engine.ts';
import { adminEngine } from '../../../support/engine/lambda.ts';
import { settingsAt } from '../../../support/engine/tour.ts';
import { serveSecrets } from '../../../support/secrets-manager.ts';

const VERSIONS = engine.name === 'postgres' ? 'relaybox_schema_version' : 'RelayboxSchemaVersion';
const migrateAt = (url: string) => migrateFor(adminEngine)({ settings: settingsAt(url) });

afterEach(() => void vi.unstubAllEnvs());

async function migrated() {
  const db = await engine.createDatabase();
  onTestFinished(async () => {
    await closeConnections();
    await db.drop();
  });
  const sql = (text: string) => db.sql({ postgres: text, sqlserver: text });
  const steps = () => sql(`SELECT version, step FROM ${VERSIONS} ORDER BY 1, 2`);
  return { db, sql, steps, migrate: migrateAt(db.url) };
}

describe('on a newer schema', () => {
  async function newer() {
    const made = await migrated();
    await made.sql(`UPDATE ${VERSIONS} SET version = 999 WHERE version = 1 AND step = 'tables'`);
    return made;
  }

  test('a deployment warns, and applies and repairs nothing', async () => {
    const { db, sql, steps, migrate } = await newer();
    await sql(`DROP ${engine.name === 'postgres' ? 'FUNCTION' : 'PROCEDURE'} relaybox_cancel`);
    const before = await steps();
    const answer = await migrate({});
    expect(answer).toMatchObject({ applied: [], pending: [] });
    expect(answer.warnings).toContainEqual(expect.stringContaining('A newer release of Relaybox'));
    expect(await steps()).toEqual(before);
    const routine = await db.sql({
      postgres: "SELECT 1 FROM pg_proc WHERE proname = 'relaybox_cancel'",
      sqlserver: "SELECT 1 AS found FROM sys.procedures WHERE name = 'relaybox_cancel'",
    });
    expect(routine).toEqual([]);
  });

  test('a deployment creates a missing login', async () => {
    const { db, migrate } = await newer();
    const login = { username: `rolled_back_${process.pid}`, password: 'Secret-1' };
    await serveSecrets(() => login);
    vi.stubEnv('RELAYBOX_LOGINS', '[{"for":["maintain"],"secretArn":"maintain"}]');
    await migrate({});
    onTestFinished(async () => {
      const { username } = login;
      await db.sql({
        postgres: `DROP OWNED BY ${username}; DROP ROLE ${username}`,
        sqlserver: `DROP LOGIN ${username}`,
      });
    });
    const status = await cli(['status', '--url', urlAs(db.url, login.username, login.password)]);
    expect(status).toMatchObject({ code: 0 });
  });

  test('the command line refuses, also through the function', async () => {
    const { db, migrate } = await newer();
    const refusal = { name: 'SchemaError', code: 'RELAYBOX_SCHEMA' };
    await expect(migrate({ command: 'migrate' })).rejects.toMatchObject(refusal);
    await expect(migrate({ dryRun: true })).rejects.toMatchObject(refusal);
    const { code, stderr } = await cli(['migrate', '--url', db.url]);
    expect(code).not.toBe(0);
    expect(stderr).toContain('newer release');
  });

  test("a deployment refuses if the newer release stopped before this release's version was complete", async () => {
    const { sql, migrate } = await newer();
    await sql(`DELETE FROM ${VERSIONS} WHERE version > 1 AND step = 'complete'`);
    await expect(migrate({})).rejects.toThrow('newer release');
  });
});

describe('on the tables of 0.1.0', () => {
  async function firstFormat() {
    const made = await migrated();
    await made.sql(`DELETE FROM ${VERSIONS} WHERE step IN ('vacuum', 'transaction guard', 'no page locks')`);
    return made;
  }

  test('a deployment stops before any step, every time, and says what to do', async () => {
    const { steps, migrate } = await firstFormat();
    const before = await steps();
    for (const _ of ['first', 'second'])
      await expect(migrate({})).rejects.toThrow(/Remove "fifo: true".*relaybox migrate --url/);
    expect(await steps()).toEqual(before);
  });

  test('the command line goes on through the function, with a warning', async () => {
    const { migrate } = await firstFormat();
    const { applied, warnings } = await migrate({ command: 'migrate' });
    expect(applied).not.toEqual([]);
    expect(warnings).toContainEqual(expect.stringContaining('format of Relaybox 0.1.0'));
  });

  test('a first migration passes, also after it was interrupted in version 1', async () => {
    const { sql, migrate } = await firstFormat();
    await sql(`DELETE FROM ${VERSIONS} WHERE version = 1 AND step = 'complete'`);
    expect((await migrate({})).applied).not.toEqual([]);
    const empty = await engine.createEmpty();
    onTestFinished(() => empty.drop());
    expect((await migrateAt(empty.url)({})).applied).toContain('1 tables');
    await closeConnections();
  });
});
