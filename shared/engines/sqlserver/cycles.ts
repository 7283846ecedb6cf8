import { retried } from './driver/connection-errors.ts';
import type { Database } from './driver/database.ts';
import { writing } from './hints.ts';
import type { Names } from './names.ts';
import { hinted } from './plan-hints.ts';
import { insertMissing, now } from './sql.ts';

/**
 * Notes that `worker`, a parameter or a literal, has finished a cycle. It writes at most once every ten seconds. It also
 * replaces a time in the future, which would hide a dead worker.
 */
export function workerCycleSql(names: Names, worker: string): string {
  return `${insertMissing(names.workers, { Worker: worker, LastCycleAtUtc: now })}
UPDATE w SET [LastCycleAtUtc] = ${now} FROM ${names.workers} AS w ${writing}
WHERE w.[Worker] = ${worker} AND w.[LastCycleAtUtc] NOT BETWEEN DATEADD(second, -10, ${now}) AND DATEADD(second, 10, ${now});`;
}

/** Records a worker's successful cycle for `health` and `doctor`. Writes at most once every ten seconds. */
export async function recordCycle(database: Database, names: Names, worker: string): Promise<void> {
  await retried(() => hinted(database, names).query(workerCycleSql(names, '@p1'), [worker]));
}
