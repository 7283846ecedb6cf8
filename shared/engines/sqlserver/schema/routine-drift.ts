import type { Drift } from '../../common/migration/drift.ts';
import { codeOf, routineSteps } from '../../common/migration/routine-files.ts';
import type { Step } from '../../common/migration/steps.ts';
import type { Database } from '../driver/database.ts';
import { type Names, quoted } from '../names.ts';
import { lowered } from '../plan-hints.ts';
import { schemaVersion } from './migration-files.ts';

/**
 * SQL Server hides a procedure on which a login has no right, so only a login that sees everything can miss one.
 * A login without VIEW DEFINITION reads NULL for its text.
 */
const catalogSql = `
SELECT IIF(OBJECT_ID(@p1) IS NULL AND HAS_PERMS_BY_NAME(@p2, 'SCHEMA', 'ALTER') = 1, 1, 0) AS [missing],
  OBJECT_DEFINITION(OBJECT_ID(@p1)) AS [definition]`;

/** Finds a procedure that was dropped or changed, or that has plan hints although they are off. */
export async function routineDrift(
  database: Database,
  names: Names,
  steps: readonly Step[],
): Promise<Drift[]> {
  const drift: Drift[] = [];
  for (const step of routineSteps(steps)) drift.push(...(await driftOf(database, names, step)));
  return drift;
}

async function driftOf(database: Database, names: Names, step: Step): Promise<Drift[]> {
  const name = `${names.schema}.${quoted(step.name)}`;
  const repair = [step.text];
  const [{ missing, definition } = {}] = (await database.query(catalogSql, [name, names.schema])).rows;
  if (missing === 1) return [{ what: `The procedure ${name} is missing`, repair }];
  if (typeof definition !== 'string') return [];
  // Hints are never put back, or a migration without the flag would break a server that finds no plan with them.
  if (names.planHints === 'off' && definition.includes('FORCESEEK')) {
    const what = `The procedure ${name} was installed with plan hints, but planHints is "off"`;
    return [{ what, repair, severity: 'warning', todo: 'Run "relaybox migrate --plan-hints off".' }];
  }
  // The step is EXEC (N'…'); with the statement's quotes doubled.
  const create = step.text.slice("EXEC (N'".length, -"');".length).replaceAll("''", "'");
  if (comparable(definition) === comparable(create) || !(await hasThisVersion(database, names))) return [];
  return [
    { what: `The procedure ${name} differs from its text in this release`, repair, severity: 'warning' },
  ];
}

/** The server keeps the text as it was sent, except for the words before PROCEDURE. It may have any level of hints. */
function comparable(definition: string): string {
  const code = codeOf(lowered(definition, { planHints: 'off' }));
  return code.slice(code.indexOf('PROCEDURE '));
}

/** Another version has other texts by right, as after a rollback. False too if this login cannot tell. */
async function hasThisVersion(database: Database, names: Names): Promise<boolean> {
  const readable = "SELECT HAS_PERMS_BY_NAME(@p1, 'OBJECT', 'SELECT') AS [readable]";
  if ((await database.query(readable, [names.version])).rows[0]?.['readable'] !== 1) return false;
  const { rows } = await database.query(`SELECT MAX([Version]) AS [newest] FROM ${names.version}`);
  return Number(rows[0]?.['newest']) === schemaVersion;
}
