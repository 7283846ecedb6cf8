import { SchemaError } from '../shared/core/errors.ts';
import type { Admin } from '../shared/engines/common/admin.ts';
import { shellQuote } from '../shared/operations/format.ts';
import { remark } from './output.ts';

/**
 * The schema for a command that names none, if it is not the engine's default: the only other one that has Relaybox.
 * Throws `SchemaError` if there are several others, and none in the default schema.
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
    const installed = `Relaybox is installed in the schemas ${schemas.join(', ')}.`;
    if (!schemas.includes(database.schema)) throw new SchemaError(`${installed} Choose one with --schema.`);
    // An installation in the default schema may be an accident, which would hide the real one.
    remark(`${installed} Using ${database.schema}. Choose one with --schema.`);
    return undefined;
  }
  if (only === undefined || only === database.schema) return undefined;
  remark(`Using the schema ${only}.`);
  return only;
}

/** For a command that goes on with the default schema if the search fails. */
export function withoutSchema(error: unknown): undefined {
  if (error instanceof SchemaError) remark(error.message);
  return undefined;
}

/** `migrate` does not search, so advice to run it would lead to a second installation. */
export function completeAdvice(advice: string, schema: string | undefined): void {
  if (schema === undefined || ['public', 'dbo', process.env['RELAYBOX_SCHEMA']].includes(schema)) return;
  if (/relaybox migrate(?! --schema)/.test(advice))
    remark(`Add --schema ${shellQuote(schema)} when you run "relaybox migrate".`);
}
