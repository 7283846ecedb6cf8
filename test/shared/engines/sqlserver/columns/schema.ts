import { routineSteps } from '../../../../../shared/engines/common/migration/routine-files.ts';
import type { Names } from '../../../../../shared/engines/sqlserver/names.ts';
import { migrationSql } from '../../../../../shared/engines/sqlserver/schema/migration-sql.ts';
import { migrationSteps } from '../../../../../shared/engines/sqlserver/schema/migration-steps.ts';
import type { Tables } from './batch.ts';
import { columnsIn, parse, reference, word } from './syntax.ts';

/** The tables after all migrations. */
export function migratedTables(names: Names): Tables {
  const tables = new Map<string, string[]>();
  const nodes = parse(migrationSql(names));
  for (const at of nodes.keys()) {
    const [verb, kind, name, next, added] = nodes.slice(at, at + 5);
    if (kind !== 'TABLE') continue;
    const { column } = reference(added);
    const columns = tables.get(word(name));
    if (verb === 'CREATE') tables.set(word(name), columnsIn(next));
    if (verb === 'ALTER' && next === 'ADD' && column && !columns?.includes(column)) columns?.push(column);
  }
  return tables;
}

/** The statement that creates each procedure. */
export function procedures(names: Names): { by: string; text: string }[] {
  return routineSteps(migrationSteps(names)).map(({ name, text }) => ({
    by: name,
    text: /^EXEC \(N'(.*)'\);$/s.exec(text)?.[1]?.replaceAll("''", "'") ?? '',
  }));
}
