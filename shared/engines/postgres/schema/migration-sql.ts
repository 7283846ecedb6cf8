import { type Step, stepKey } from '../../common/migration/steps.ts';
import { literal, type Names } from '../names.ts';
import { expectedSchema } from './expected-schema.ts';
import { freeNamesSql } from './index-build.ts';
import { migrationFiles } from './migration-files.ts';
import { migrationSteps, recordSql, transactionTimeoutSql, versionTableSql } from './migration-steps.ts';
import { strangersSql } from './owners.ts';

/** The migrations as plain SQL, to read or to run with `psql`. */
export function migrationSql(names: Names): string {
  const steps = migrationSteps(names);
  const versions = migrationFiles.map((_, index) => index + 1);
  const body = versions.flatMap((version) => [
    ...steps.filter((step) => step.runsWith === version).map((step) => sqlOf(step, names)),
    `${recordSql(names, version, 'complete')};`,
  ]);
  return [
    '-- Run this script with psql, outside a transaction. The script builds indexes concurrently and commits backfills in batches.',
    '-- Each step is recorded right after it runs. If you use another client, configure it to stop at the first error.',
    String.raw`\set ON_ERROR_STOP on`,
    'SET search_path = pg_catalog, pg_temp;',
    // A released step finds indexes by the text that the catalog prints.
    'SET quote_all_identifiers = off;',
    `SET statement_timeout = 0;\n${transactionTimeoutSql("'0'", false)};`,
    `CREATE SCHEMA IF NOT EXISTS ${names.schema};`,
    ownerCheck(names),
    freeIndexNames(names),
    dropInvalidIndexes(names),
    `${versionTableSql(names)};`,
    ...body,
    `RESET search_path;\nRESET quote_all_identifiers;\nRESET statement_timeout;\n${transactionTimeoutSql('NULL', false)};`,
    '',
  ].join('\n\n');
}

function ownerCheck(names: Names): string {
  const objects = [
    ...expectedSchema(names, false).map(({ name }) => name),
    `${names.schema}.relaybox_backfill`,
  ];
  return `-- Stop if an unrelated role has taken one of Relaybox's names.
DO $relaybox$ DECLARE refusal text := (${strangersSql(`ARRAY[${objects.map(literal).join(',\n  ')}]`, 'migrate')});
BEGIN IF refusal IS NOT NULL THEN RAISE '%', refusal; END IF; END $relaybox$;`;
}

function freeIndexNames(names: Names): string {
  const indexes = expectedSchema(names, false).flatMap(({ index, name }) =>
    index ? { ...index, name } : [],
  );
  return `-- A table that was renamed has kept the names of its indexes.\n${freeNamesSql(indexes)}`;
}

function dropInvalidIndexes(names: Names): string {
  const indexes = expectedSchema(names, false).flatMap(({ index, name }) => (index ? literal(name) : []));
  return `-- An interrupted run leaves an invalid index, which IF NOT EXISTS would accept.
DO $relaybox$ DECLARE invalid regclass; BEGIN
  FOR invalid IN SELECT indexrelid FROM unnest(ARRAY[${indexes.join(',\n    ')}]) AS name
    JOIN pg_index ON indexrelid = to_regclass(name) WHERE NOT indisvalid
  LOOP EXECUTE format('DROP INDEX %s', invalid); END LOOP;
END $relaybox$;`;
}

function sqlOf(step: Step, names: Names): string {
  const note = step.unlessLegacyIdentity
    ? '\n-- Skip this step if the inbox has a unique index on (source, external_message_id) that other programs rely on.'
    : '';
  const recorded = recordSql(names, step.version, step.name);
  const text = step.version === 6 ? unlessArchiveIsPartitioned(step, names) : step.text;
  const sql =
    step.mode === 'transaction' ? `BEGIN;\n${text}\n${recorded};\nCOMMIT;` : `${text}\n${recorded};`;
  return `-- ${stepKey(step)}${note}\n${sql}`;
}

/**
 * Two released steps fail on a partitioned archive, and a script cannot look before it chooses a statement. A concurrent
 * build cannot stand inside an IF either, so a temporary table of the same name takes it.
 */
function unlessArchiveIsPartitioned({ name, text }: Step, { schema, outboxArchive }: Names): string {
  const partitioned = `(SELECT relkind = 'p' FROM pg_class WHERE oid = ${literal(outboxArchive)}::regclass)`;
  if (name === 'archive key')
    return text.replace('BEGIN\n', (begin) => `${begin}  IF ${partitioned} THEN RETURN; END IF;\n`);
  if (name !== 'archive identity') return text;
  const table = outboxArchive.slice(schema.length + 1);
  return `-- If the archive is partitioned, this indexes an empty stand-in. Run "relaybox migrate" afterwards to index each partition.
DO $relaybox$ BEGIN
  IF ${partitioned} THEN
    CREATE TEMPORARY TABLE IF NOT EXISTS ${table} (LIKE ${outboxArchive});
  END IF;
END $relaybox$;
SET search_path = pg_catalog, pg_temp, ${schema};
${text.split(outboxArchive).join(table)}
SET search_path = pg_catalog, pg_temp;`;
}
