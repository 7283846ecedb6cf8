import type { Admin } from '../shared/engines/common/admin.ts';
import { shellQuote } from '../shared/operations/format.ts';
import { remark } from './output.ts';

/**
 * The schema for a command that names none, if it is not the engine's default: the only other one that has Relaybox.
 * @param database connected for the default schema
 */
export async function findSchema(database: Admin): Promise<string | undefined> {
  const schemas = await database.installations().catch((): string[] => {
    // The command usually meets the same failure next, and reports it in its own way.
    remark(`Could not search the database for Relaybox's schema. Using ${database.schema}.`);
    return [];
  });
  const [only, ...more] = schemas;
  if (more.length > 0) {
    // An installation in the default schema may be an accident, which would hide the real one.
    const using = schemas.includes(database.schema) ? ` Using ${database.schema}.` : '';
    remark(`Relaybox is installed in the schemas ${schemas.join(', ')}.${using} Choose one with --schema.`);
    return undefined;
  }
  if (only === undefined || only === database.schema) return undefined;
  remark(`Using the schema ${only}.`);
  return only;
}

/** `migrate` does not search, so advice to run it would lead to a second installation. */
export function completeAdvice(advice: string, schema: string | undefined): void {
  if (schema !== undefined && /relaybox migrate(?! --schema)/.test(advice))
    remark(`Add --schema ${shellQuote(schema)} when you run "relaybox migrate".`);
}
