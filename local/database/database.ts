import { randomUUID } from 'node:crypto';
import { errorText } from '../../shared/core/error-text.ts';
import { UsageError } from '../../shared/core/errors.ts';
import { dialectOf } from '../../shared/testing/database.ts';
import { runScript, scriptsAt } from '../../shared/testing/migrations/run.ts';
import type { Cleanup } from '../cleanup.ts';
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

/** Runs SQL files and folders as `testRelaybox` does. */
export async function runSqlFiles(url: string, engine: EngineName, paths: readonly string[]): Promise<void> {
  const dialect = await dialectOf(`${engine}:`);
  for (const script of paths.flatMap(scriptsAt)) {
    await runScript(dialect, url, script).catch((error: unknown) => {
      throw new UsageError(errorText(Object(error).message));
    });
  }
}

async function runOnPostgres(url: string, sql: string): Promise<void> {
  await (await dialectOf(url)).inSession(url, (run) => run(sql));
}
