/** Deploys logins and SQL files to a server whose master is no superuser, as on RDS. `bash .ci/run plans` repeats these tests on other versions. */
import pg from 'pg';
import { afterAll, beforeEach, expect, onTestFinished, vi } from 'vitest';
import type { TableNames } from '../../shared/core/tables.ts';
import type { NewLogin } from '../../shared/engines/common/grants.ts';
import { postgresAdmin } from '../../shared/engines/postgres/admin.ts';
import { folderFunction } from '../../shared/lambda/postgres/sql-folder.ts';
import { readFolder } from '../../shared/migrations/folder/read-folder.ts';
import { urlAs } from './database.ts';
import { LONG_MS } from './patience.ts';
import { type Files, projectFolder } from './project-folder.ts';
import { master, startRdsLike } from './rds-like.ts';

type Logins = Pick<NewLogin, 'tables' | 'publicTables' | 'roles'>;

/** As `logins: true` sets them. */
const ALL: Logins = { publicTables: true };
const { password } = master;

/** Each test gets an empty database, and the logins `master` and `tool`. The functions' login is `producer`. */
export async function startRightsServer() {
  const server = await startRdsLike();
  afterAll(server.stop);
  const app = new URL('app', server.url).href;
  const urlOf = (user: string) => (user === 'postgres' ? app : urlAs(app, user, password));
  const { rows } = await server.admin.query('SHOW server_version_num');

  beforeEach(async () => {
    await server.admin.query('DROP DATABASE app WITH (FORCE)');
    await server.admin.query('CREATE DATABASE app OWNER master');
    const left = await server.admin.query(
      "SELECT rolname FROM pg_roles WHERE rolname !~ '^(pg_|(postgres|master|rds_iam)$)'",
    );
    for (const { rolname } of left.rows) await server.admin.query(`DROP ROLE ${rolname}`);
    await server.admin.query(`CREATE ROLE tool LOGIN PASSWORD '${password}'`);
    await sql('postgres', 'GRANT CREATE ON SCHEMA public TO tool');
  });

  /** Resolves to the rows of the last statement. */
  async function sql(user: string, text: string): Promise<Record<string, unknown>[]> {
    const client = await new pg.Client(urlOf(user)).connect();
    try {
      return [await client.query(text)].flat().at(-1)?.rows ?? [];
    } finally {
      await client.end();
    }
  }

  function adminOf(tables: TableNames = { schema: 'relaybox' }, user = 'master') {
    const admin = postgresAdmin.connect({ url: urlOf(user) }, tables, { max: 2 });
    onTestFinished(() => admin.end());
    return admin;
  }

  return {
    version: Math.floor(Number(rows[0].server_version_num) / 10_000),
    sql,
    urlOf,
    adminOf,
    /** A deployment's last step. Resolves to its warnings. */
    async deploy(logins: Logins = ALL, tables?: TableNames): Promise<readonly string[]> {
      const admin = adminOf(tables);
      await admin.migrate({});
      return await admin.createLogin({ for: ['producer'], user: 'producer', password, ...logins });
    },
    /** The step of `addMigration`, without the last one. */
    async apply(files: Files, { tables, publicTables }: Logins = ALL): Promise<void> {
      vi.stubEnv('RELAYBOX_RIGHTS', JSON.stringify({ users: ['producer'], tables, publicTables }));
      const folder = { id: 'Tables', baseline: 'none', files: readFolder(projectFolder(files)) };
      const handler = folderFunction(folder, { database: { url: urlOf('master') }, tables: {} });
      await handler({}, { getRemainingTimeInMillis: () => LONG_MS }).finally(() => vi.unstubAllEnvs());
    },
    /** What the producer may do to a table, as in `SELECT INSERT`. */
    async rightsOn(table: string): Promise<unknown> {
      const [row] = await sql(
        'postgres',
        `SELECT coalesce(string_agg(privilege, ' '), '') AS rights FROM unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) AS privilege
         WHERE has_table_privilege('producer', '${table}', privilege)`,
      );
      return row?.['rights'];
    },
    /** Runs the master's statement in a session that stays open, until the returned function ends it. */
    async hold(statement: string): Promise<() => Promise<void>> {
      const other = await new pg.Client(urlOf('master')).connect();
      onTestFinished(() => other.end());
      await other.query(statement);
      return () => other.end();
    },
    /** Runs the master's statement in a transaction, and commits that once `work` waits for it. */
    async racing<Result>(statement: string, work: () => Promise<Result>): Promise<Result> {
      const other = await new pg.Client(urlOf('master')).connect();
      onTestFinished(() => other.end());
      await other.query(`BEGIN; ${statement}`);
      const working = work();
      const blocked =
        'SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))';
      const commit = async () => {
        await expect.poll(async () => (await other.query(blocked)).rowCount).toBe(1);
        await other.query('COMMIT');
      };
      const [result] = await Promise.all([working, commit()]);
      return result;
    },
  };
}

export const EVERYTHING = 'SELECT INSERT UPDATE DELETE';
export const DENIED = { code: '42501', message: expect.stringContaining('permission denied') };
