import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import pg from 'pg';
import { errorText } from '../shared/core/error-text.ts';
import { UsageError } from '../shared/core/errors.ts';
import { sqlFiles } from '../shared/testing/database.ts';
import type { Cleanup } from './cleanup.ts';
import { keepPostgres } from './kept-postgres.ts';

export type EngineName = 'postgres' | 'sqlserver';

/**
 * Creates an empty database and returns its URL. Starts an embedded server unless the environment names one.
 * The database is gone after the cleanup.
 */
export async function openDatabase(cleanup: Cleanup, engine: EngineName = 'postgres'): Promise<string> {
  const variable = engine === 'postgres' ? 'RELAYBOX_LOCAL_POSTGRES_URL' : 'RELAYBOX_SQLSERVER_URL';
  const server =
    engine === 'postgres' ? process.env[variable] : (await import('./sqlserver.ts')).sqlServerUrl();
  if (!server) {
    const embedded = keepPostgres();
    cleanup.defer(() => embedded.stop());
    return (await createPostgresDatabase(await embedded.url, 'app')).url;
  }
  // A shared server may host several runs at once.
  const name = `local_${randomUUID().slice(0, 8)}`;
  const create =
    engine === 'postgres' ? createPostgresDatabase : (await import('./sqlserver.ts')).createSqlServerDatabase;
  const { url, drop } = await create(server, name).catch((cause: Error) => {
    throw new Error(
      `Could not create a database on the server that ${variable} points to: ${cause.message}`,
      { cause },
    );
  });
  cleanup.defer(drop);
  return url;
}

async function createPostgresDatabase(server: string, name: string) {
  const url = Object.assign(new URL(server), { pathname: name }).href;
  await runOnPostgres(server, `CREATE DATABASE ${name}`);
  return { url, drop: () => runOnPostgres(server, `DROP DATABASE IF EXISTS ${name} WITH (FORCE)`) };
}

/** Runs SQL files and folders, in the same order as `testRelaybox`. */
export async function runSqlFiles(url: string, engine: EngineName, paths: readonly string[]): Promise<void> {
  for (const file of paths.flatMap(sqlFiles)) {
    const sql = await readFile(file, 'utf8');
    try {
      if (engine === 'postgres') await runOnPostgres(url, sql);
      else await (await import('./sqlserver.ts')).asAdmin(url, (client) => client.batch(sql));
    } catch (error) {
      throw new UsageError(`${file} failed: ${errorText(error)}`);
    }
  }
}

async function runOnPostgres(url: string, sql: string): Promise<void> {
  const client = new pg.Client({ connectionString: url, connectionTimeoutMillis: 5000 });
  client.on('error', () => undefined);
  await client.connect();
  await client.query(sql).finally(() => client.end());
}
