import { Deadline } from '../../core/deadline.ts';
import type { Logger } from '../../core/telemetry.ts';
import type { Names } from '../../engines/postgres/names.ts';
import type { MigrationSource } from '../../engines/postgres/schema/lock.ts';
import type { Folder } from '../folder/folder.ts';
import { baselineOf } from './baseline.ts';
import { FileRun } from './file-run.ts';
import { type FoundRecord, findRecord } from './find-record.ts';
import { Plan } from './plan.ts';
import type { Entry } from './record.ts';
import { type Send, whileLocked } from './sessions.ts';

interface Deployment {
  readonly folder: Folder;
  /** Relaybox's own tables. */
  readonly names: Names;
  /** When the function ends. */
  readonly deadline: Deadline;
  readonly logger: Logger;
}

/** The server cancels a statement this long before the function ends, which leaves time to say why. */
const MARGIN_MS = 3_000;

/** Applies the application's SQL files that have not run, and returns their names. It needs two connections. */
export function applyFolder(source: MigrationSource, deployment: Deployment): Promise<string[]> {
  const { folder, logger } = deployment;
  const leftMs = deployment.deadline.remainingMs();
  const deadline = Deadline.in(leftMs - Math.min(MARGIN_MS, leftMs / 2));
  return whileLocked(source, deadline, async (send, inSession) => {
    const found = await findRecord(send, folder);
    const { record } = found;
    const isKnown = found.entries.some(({ id }) => id === folder.id);
    const plan = new Plan(
      folder,
      record,
      isKnown ? found.entries : await startRecord(send, found, deployment),
    );
    const renames = plan.renames();
    if (renames.length > 0) await send(record.renameSql(renames));
    const pending = plan.pending();
    for (const next of pending) {
      logger.info('Applying a migration file', { file: next.file.name });
      await inSession((session) => new FileRun(session, next, { record, deadline, logger }).finish());
    }
    return pending.map(({ file }) => file.name);
  });
}

async function startRecord(
  send: Send,
  found: FoundRecord,
  { folder, names, logger }: Deployment,
): Promise<Entry[]> {
  const baselined = await baselineOf(send, folder, found, names);
  await found.create();
  if (baselined.length > 0) {
    // The statements of one call commit together.
    await send(baselined.map((file) => found.record.noteSql(file)).join('; '));
    logger.info('Recorded the files up to the baseline without running them', { file: folder.baseline });
  }
  return await send<Entry>(found.record.readSql());
}
