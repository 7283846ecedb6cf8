/** Runs the files of `--migrations` on a database that may have seen them at an earlier start. */
import { errorText } from '../../shared/core/error-text.ts';
import { UsageError } from '../../shared/core/errors.ts';
import { withoutBom } from '../../shared/core/outside-text.ts';
import { dialectOf } from '../../shared/testing/database.ts';
import type { Dialect } from '../../shared/testing/dialect.ts';
import { runScript, type Script } from '../../shared/testing/migrations/run.ts';
import { stepsOf } from '../../shared/testing/migrations/script.ts';
import { type EngineName, runSqlFiles } from './database.ts';
import { DRIZZLE_HISTORY, entriesAt, pendingOf, record } from './history.ts';

/** PostgreSQL's codes for a table, column, schema, function or other object that exists already. */
const DUPLICATE = ['42P07', '42701', '42P06', '42723', '42710'];

/** Runs all files if they can be repeated, as a script that resets test data can. Otherwise it runs only the new ones. */
export async function migrate(url: string, engine: EngineName, paths: readonly string[]): Promise<void> {
  if (engine !== 'postgres') return await runSqlFiles(url, engine, paths);
  const dialect = await dialectOf(`${engine}:`);
  const entries = paths.flatMap(entriesAt);
  const pending = await pendingOf(url, entries);
  const mayRepeat =
    pending.length < entries.length && entries.every(({ table }) => table !== DRIZZLE_HISTORY);
  const repeated = mayRepeat && (await runAllOrNone(dialect, url, entries));
  for (const entry of pending) {
    if (!repeated) await runScript(dialect, url, entry).catch(explain);
    await record(url, entry);
  }
}

/** Returns false if a statement failed, and the transaction was undone. */
async function runAllOrNone(dialect: Dialect, url: string, scripts: readonly Script[]): Promise<boolean> {
  try {
    await dialect.inSession(url, async (run) => {
      for (const { text } of scripts) {
        // The previous file may have committed, or changed a setting.
        await run('BEGIN; RESET ALL');
        for (const { sql } of stepsOf(withoutBom(text), dialect.syntax)) await run(sql);
      }
      await run('COMMIT');
    });
    return true;
  } catch {
    return false;
  }
}

function explain(error: Error): never {
  const advice = DUPLICATE.includes(Object(error.cause).code)
    ? '\nThe database has no record that this file has run as it is now. Put a change into a new file. If another tool creates these tables, leave the file out of --migrations.'
    : '';
  throw new UsageError(errorText(error.message) + advice);
}
