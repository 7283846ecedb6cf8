/** A step waits for a table in short tries, because every request queues behind a waiting ALTER TABLE. */
import { errorText } from '../../../core/error-text.ts';
import { DatabaseUnavailable, SchemaError } from '../../../core/errors.ts';
import { timeLimit } from '../../../core/time-limit.ts';

/** What an engine can tell about the locks in a migration's way. */
export interface Locks {
  /** True if a step gave up waiting for a lock, and can begin again. */
  waited(error: unknown): boolean;
  /** Describes the sessions that are most likely in the way. */
  blockers(): Promise<readonly string[]>;
  /** True if another session has a lock on one of Relaybox's tables. Absent if not every login can see that. */
  tablesAreInUse?(): Promise<boolean>;
}

/** A step or a repair. */
export interface Change {
  readonly name: string;
  readonly work: () => Promise<void>;
  /** A backfill locks only old rows, so no request queues behind its wait. */
  readonly isBackfill?: boolean;
}

/** The time that requests get between two waits. */
const PAUSE_MS = 3_000;
const POLL_MS = 100;
/** A try waits for two seconds at most, and then has its work to do. */
const TRY_MS = 3_000;

/** Applies a change, and tries it again for `waitSeconds` while a lock is in its way. */
export async function retryWhileBlocked(locks: Locks, change: Change, waitSeconds: number): Promise<void> {
  const until = performance.now() + timeLimit(waitSeconds * 1000);
  let watchesTables = true;
  for (;;) {
    try {
      return await change.work();
    } catch (cause) {
      if (cause instanceof DatabaseUnavailable) throw cause;
      if (!locks.waited(cause)) {
        throw new SchemaError(
          `The migration step "${change.name}" failed: ${errorText(cause)}. Fix the cause, then run the migration again.`,
          { cause },
        );
      }
    }
    if (performance.now() >= until) throw await blocked(locks, change.name, waitSeconds);
    const endedEarly = await pause(pauseMs(change), async () => watchesTables && (await areFree(locks)));
    // If the step has to wait after that, it waits for something else, and requests still queue behind it.
    if (endedEarly) watchesTables = false;
  }
}

/** A whole pause must not cost a function its last try. */
function pauseMs({ isBackfill }: Change): number {
  if (isBackfill) return POLL_MS;
  return Math.min(PAUSE_MS, timeLimit(Number.POSITIVE_INFINITY) - TRY_MS);
}

/** Returns true if it ended early. */
async function pause(ms: number, mayEnd: () => Promise<boolean>): Promise<boolean> {
  const end = performance.now() + ms;
  do {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    if (await mayEnd()) return true;
  } while (performance.now() < end);
  return false;
}

/** If the tables are free, the step needs no wait, and the next long reader may be about to begin. */
async function areFree(locks: Locks): Promise<boolean> {
  const inUse = await locks.tablesAreInUse?.().catch(() => true);
  return inUse === false;
}

async function blocked(locks: Locks, name: string, waitSeconds: number): Promise<SchemaError> {
  const sessions = await locks.blockers().catch(() => []);
  const which = sessions.length > 0 ? ` Likely blockers: ${sessions.join('; ')}.` : '';
  return new SchemaError(
    `The migration step "${name}" waited ${waitSeconds} s for a long-running transaction.${which} Run the migration again once that transaction has ended. If your handlers keep such transactions open, first run "relaybox pause --type <type> --reason upgrade --for 30m" for each of their types, and "relaybox resume --type <type>" afterwards. Add --consumer for a handler that names one. See docs/upgrade.md#a-busy-database.`,
  );
}
