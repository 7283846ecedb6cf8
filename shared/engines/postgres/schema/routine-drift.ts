import type { Drift } from '../../common/migration/drift.ts';
import { routines } from '../../common/routines.ts';
import type { Database } from '../driver/database.ts';
import type { Names } from '../names.ts';
import { migrationSteps } from './migration-steps.ts';

const catalogSql = `
SELECT proname AS name, has_function_privilege('public', oid, 'EXECUTE') AS open FROM pg_proc
WHERE pronamespace = to_regnamespace($1)::oid AND proname = ANY ($2::name[]) AND prosecdef`;

/** Finds a function that was dropped, or that a restore without privileges has opened to every login. */
export async function routineDrift(database: Database, names: Names): Promise<Drift[]> {
  const expected = Object.values(routines);
  const { rows } = await database.query(catalogSql, [names.schema, expected]);
  return expected.flatMap((routine): Drift[] => {
    const name = `${names.schema}.${routine}`;
    const found = rows.find((row) => row['name'] === routine);
    if (found?.['open'] === false) return [];
    // The first of these steps creates every routine, and the later ones bring them up to date.
    const creating = migrationSteps(names).filter((step) => step.name === 'routines');
    // One transaction, so that a new function is never open.
    const repair = [creating.map(({ text }) => text).join('\n')];
    return [
      {
        what: found ? `Every login may execute the function ${name}` : `The function ${name} is missing`,
        repair,
      },
    ];
  });
}
