/** In 0.1.0, the .NET package's unique index was the "seed identity". */
import type { Omissible } from '../core/omissible.ts';
import type * as current from '../engines/common/migration/run.ts';
import type { SchemaReport as CurrentSchemaReport } from '../engines/common/schema-check.ts';

interface SeedIdentity {
  /** @deprecated Use `legacyIdentity`. */
  readonly seedIdentity: boolean;
}

/** The reports of 0.1.0 had only the old name, and those of 0.2.0 only the new one. */
type WithBothNames<Report extends { readonly legacyIdentity: boolean }> = Omit<Report, 'legacyIdentity'> &
  Omissible<Pick<Report, 'legacyIdentity'> & SeedIdentity>;

/** Options of a migration. */
export interface MigrateOptions extends current.MigrateOptions {
  /** @deprecated Use `replaceLegacyIdentity`. */
  readonly replaceSeedIdentity?: boolean;
}

/** What a migration did. */
export interface MigrationReport extends WithBothNames<current.MigrationReport> {}

/** The result of a startup check that passed. */
export interface SchemaReport extends WithBothNames<CurrentSchemaReport> {}

/** Renames the old option. If both are given, the new one counts. */
export function withNewOption<Options extends MigrateOptions>({ replaceSeedIdentity, ...options }: Options) {
  return {
    ...(replaceSeedIdentity !== undefined && { replaceLegacyIdentity: replaceSeedIdentity }),
    ...options,
  };
}

export function withSeedIdentity<Report extends { readonly legacyIdentity: boolean }>(
  report: Report,
): Report & SeedIdentity {
  return { ...report, seedIdentity: report.legacyIdentity };
}
