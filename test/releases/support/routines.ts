import { routineSteps } from '../../../shared/engines/common/migration/routine-files.ts';
import { postgresNames } from '../../../shared/engines/postgres/names.ts';
import { migrationSteps } from '../../../shared/engines/postgres/schema/migration-steps.ts';
import { recorded, releases } from '../releases.ts';

const ROUTINE_STEP =
  /^-- \d+ (?:routines|relaybox_\w+)\nBEGIN;\n(.*?)^INSERT INTO \S+relaybox_schema_version/gms;

/** The SQL with which a release installs its routines on PostgreSQL, from its recorded script. */
export function routinesOfRelease(version: string): string {
  const release = releases.find((each) => each.version === version);
  if (release === undefined) throw new Error(`Release ${version} has no record.`);
  const steps = [...recorded(release, 'postgres/schema.sql').matchAll(ROUTINE_STEP)];
  if (steps.length === 0) throw new Error(`Release ${version} has no routines.`);
  return steps.map(([, text]) => text).join('\n');
}

/** The SQL that installs today's routines on PostgreSQL. */
export function currentRoutines(): string {
  return routineSteps(migrationSteps(postgresNames()))
    .map(({ text }) => text)
    .join('\n');
}
