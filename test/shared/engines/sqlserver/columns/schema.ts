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

/** The last version of each procedure. The earlier ones are released, and lack later columns. */
export function procedures(names: Names): { by: string; text: string }[] {
  const latest = new Map<string, string>();
  for (const step of migrationSteps(names)) {
    const text = /^EXEC \(N'(.*)'\);$/s.exec(step.text)?.[1]?.replaceAll("''", "'") ?? '';
    const name = /PROCEDURE .*?\[(relaybox_\w+)\]/.exec(text)?.[1];
    if (name) latest.set(name, text);
  }
  return [...latest].map(([by, text]) => ({ by, text }));
}
