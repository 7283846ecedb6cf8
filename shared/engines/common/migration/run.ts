import { setTimeout as sleep } from 'node:timers/promises';
import { errorText } from '../../../core/error-text.ts';
import { DatabaseUnavailable, SchemaError } from '../../../core/errors.ts';
import { timeLimit } from '../../../core/time-limit.ts';
import type { Drift } from './drift.ts';
import { type ForeignTable, refuseForeignTables } from './foreign-table.ts';
import { inFirstFormat, NewerSchema, type PlainNames } from './record.ts';
import { type Step, stepKey } from './steps.ts';

/** Options of a migration. */
export interface MigrateOptions {
  /** Refuse if the outbox and the inbox have more rows, by estimate: their indexes would outlast a deploy. @default 50 million */
  readonly maxRows?: number;
  /** Only report what is pending. @default false */
  readonly dryRun?: boolean;
  /** How long to wait for another migration, and for each transaction that blocks a step. @default 60 */
  readonly waitSeconds?: number;
  /**
   * Replace the .NET package's unique index (source, external message id) with ours, which allows several consumers.
   * Programs that rely on the old index may then fail to insert. @default false
   */
  readonly replaceLegacyIdentity?: boolean;
  /** Called as each step begins. */
  readonly onStep?: (step: string) => void;
  /** @internal Called before any step if the tables are as 0.1.0 left them. It may throw to stop the migration. */
  readonly onFirstFormat?: () => void;
  /** @internal If set, a newer schema is left as it is, and this is called instead of refusing it. */
  readonly onNewerSchema?: () => void;
}

/** What a migration did. */
export interface MigrationReport {
  /** The steps and repairs that this run applied, such as `3 inbox ready`. */
  readonly applied: readonly string[];
  /** Those that a dry run would apply. */
  readonly pending: readonly string[];
  /** The inbox has the .NET package's unique index, which allows only the default consumer. */
  readonly legacyIdentity: boolean;
}

/** An engine's side of a migration, over one dedicated connection. */
export interface Migration {
  readonly plain: PlainNames;
  readonly steps: readonly Step[];
  readonly schemaVersion: number;
  /** Where to see who holds the migration lock. */
  readonly lockHint: string;
  /** Takes the schema's migration lock for the session. Returns false if another migration kept it all that time. */
  lock(waitSeconds: number): Promise<boolean>;
  /** Checks the database and the owners of what exists. It creates no table. */
  prepare?(): Promise<void>;
  /** The existing tables that have one of Relaybox's names. */
  foreignTables(): Promise<readonly ForeignTable[]>;
  /** Creates the schema and the version table if they are missing. */
  createRecord(): Promise<void>;
  /** The names of the .NET package's unique indexes on the inbox. */
  legacyIndexes(): Promise<readonly string[]>;
  dropLegacyIndex(name: string): Promise<void>;
  /** The steps and versions (`3 complete`) that are recorded as applied. */
  recorded(): Promise<ReadonlySet<string>>;
  /** The estimated rows of the outbox and the inbox. */
  rows(): Promise<number>;
  /** Applies a step and records it. */
  apply(step: Step): Promise<void>;
  /** Records a version as complete. */
  complete(version: number): Promise<void>;
  drift(): Promise<readonly Drift[]>;
  /** Runs one statement of a repair. */
  repair(statement: string): Promise<void>;
  /** True if a step gave up waiting for a lock, and can begin again. */
  waited(error: unknown): boolean;
  /** Describes the sessions that are most likely in the way. */
  blockers(): Promise<readonly string[]>;
}

export const DEFAULT_WAIT_SECONDS = 60;

/**
 * Brings the tables to this build's version, then repairs any changes made by hand. It is safe to run twice, twice at
 * once, and again after being killed.
 */
export async function runMigration(migration: Migration, options: MigrateOptions): Promise<MigrationReport> {
  if (!options.dryRun) await lockAndPrepare(migration, options);
  const legacy = await migration.legacyIndexes();
  const keepLegacy = legacy.length > 0 && !options.replaceLegacyIdentity;
  const done = await readRecord(migration, options);
  if (done === undefined) return { applied: [], pending: [], legacyIdentity: legacy.length > 0 };
  // The first step would alter such a table, and its record would tie the schema to that table's name.
  if (done.size === 0) refuseForeignTables(await migration.foreignTables());
  const steps = migration.steps.filter(
    (step) => !done.has(stepKey(step)) && !(step.unlessLegacyIdentity && keepLegacy),
  );
  // The first version creates every table that a later step alters.
  const upgrades = steps.length > 0 && done.has('1 complete');
  const lost = upgrades ? (await migration.drift()).filter(({ lostTable }) => lostTable) : [];
  const recreations = repairsOf(migration, lost);
  if (options.dryRun) {
    const repairs = steps.length > 0 ? recreations : repairsOf(migration, await migration.drift());
    const pending = [...repairs.keys(), ...steps.map(stepKey)];
    return { applied: [], pending, legacyIdentity: legacy.length > 0 };
  }

  await migration.createRecord();
  const applied: string[] = [];
  const apply = async (name: string, work: () => Promise<void>): Promise<void> => {
    if (applied.length === 0) refuseHuge(await migration.rows(), options);
    options.onStep?.(name);
    await retryWhileBlocked(migration, name, work, options);
    applied.push(name);
  };
  for (const recreation of recreations) await apply(...recreation);
  for (let version = 1; version <= migration.schemaVersion; version++) {
    for (const step of steps.filter((each) => each.runsWith === version))
      await apply(stepKey(step), () => migration.apply(step));
    if (!done.has(`${version} complete`)) await migration.complete(version);
  }
  for (const name of keepLegacy ? [] : legacy)
    await apply('drop legacy identity', () => migration.dropLegacyIndex(name));
  // One repair can reveal or settle another: a recreated table lacks its indexes.
  for (;;) {
    const next = [...repairsOf(migration, await migration.drift())].find(([name]) => !applied.includes(name));
    if (next === undefined) return { applied, pending: [], legacyIdentity: keepLegacy };
    await apply(...next);
  }
}

/** The recorded steps. Undefined for a newer schema that the caller accepts. */
async function readRecord(
  migration: Migration,
  { onFirstFormat, onNewerSchema }: MigrateOptions,
): Promise<ReadonlySet<string> | undefined> {
  try {
    const done = await migration.recorded();
    if (inFirstFormat(done, migration.steps)) onFirstFormat?.();
    return done;
  } catch (error) {
    if (!(error instanceof NewerSchema && onNewerSchema)) throw error;
    onNewerSchema();
    return undefined;
  }
}

async function lockAndPrepare(
  migration: Migration,
  { waitSeconds = DEFAULT_WAIT_SECONDS }: MigrateOptions,
): Promise<void> {
  if (await migration.lock(waitSeconds)) return await migration.prepare?.();
  throw new SchemaError(
    `Timed out after ${waitSeconds} s waiting for another migration of the schema "${migration.plain.schema}" to finish. Give that migration more time, or end its session (see ${migration.lockHint}).`,
  );
}

function repairsOf(migration: Migration, drift: readonly Drift[]): Map<string, () => Promise<void>> {
  const repairs = new Map<string, () => Promise<void>>();
  for (const { what, repair } of drift) {
    if (repair === undefined) continue;
    repairs.set(`repair: ${what}`, async () => {
      for (const statement of repair) await migration.repair(statement);
    });
  }
  return repairs;
}

/** A step waits for a table in short turns, because every writer queues behind a waiting ALTER TABLE. */
async function retryWhileBlocked(
  migration: Migration,
  name: string,
  work: () => Promise<void>,
  { waitSeconds = DEFAULT_WAIT_SECONDS }: MigrateOptions,
): Promise<void> {
  const until = performance.now() + timeLimit(waitSeconds * 1000);
  for (;;) {
    try {
      return await work();
    } catch (cause) {
      if (cause instanceof DatabaseUnavailable) throw cause;
      if (!migration.waited(cause)) {
        throw new SchemaError(
          `The migration step "${name}" failed: ${errorText(cause)}. Fix the cause, then run the migration again.`,
          { cause },
        );
      }
      if (performance.now() >= until) throw await blocked(migration, name, waitSeconds);
      await sleep(100);
    }
  }
}

async function blocked(migration: Migration, name: string, waitSeconds: number): Promise<SchemaError> {
  const sessions = await migration.blockers().catch(() => []);
  const which = sessions.length > 0 ? ` Likely blockers: ${sessions.join('; ')}.` : '';
  return new SchemaError(
    `The migration step "${name}" waited ${waitSeconds} s for a long-running transaction.${which} Run the migration again once that transaction has ended.`,
  );
}

function refuseHuge(rows: number, { maxRows = 50_000_000 }: MigrateOptions): void {
  if (rows <= maxRows) return;
  throw new SchemaError(
    `The outbox and the inbox have about ${Math.round(rows)} rows in total, but the limit for migrating during a deployment is ${maxRows}. Run "relaybox migrate --max-rows ${Math.ceil(rows * 1.2)}" at a quiet time, then deploy again.`,
  );
}
