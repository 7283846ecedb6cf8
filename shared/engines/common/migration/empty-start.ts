/** Tells a first installation from tables that have gone. Empty tables would strand the stored messages, and run duplicates again. */
import { shellQuote } from '../../../operations/wording/format.ts';

/** What a migration knows of where its tables should be. */
export interface Expectation {
  /** The schema that it is about to migrate. */
  readonly schema: string;
  /** The schemas that have Relaybox's tables. */
  readonly installed: readonly string[];
  /** The caller named no schema, so `schema` is the engine's default. */
  readonly schemaByDefault: boolean;
  /** The caller accepts empty tables in the place of missing ones. */
  readonly startEmpty?: boolean | undefined;
  /** The stack was deployed before, so its tables should exist. */
  readonly deployedBefore?: boolean;
  /** A stack that names no schema may have its tables in this one. */
  readonly formerSchema?: string | undefined;
}

/** Why a migration must not go on unasked. Undefined if it finds its tables, or is their first. */
export function whyNotHere(expected: Expectation): string | undefined {
  const { schema, installed, schemaByDefault, startEmpty, deployedBefore, formerSchema } = expected;
  // Only the user knows whose tables they are. `startEmpty` is no answer, because `schema` may be another service's.
  if (formerSchema !== undefined && installed.includes(formerSchema))
    return `The migration has stopped. This stack names no schema, so it would use ${schema}, but the schema ${formerSchema} has Relaybox's tables. If they are this service's, set tables: { schema: '${formerSchema}' }. If they are another service's, set tables: { schema: '${schema}' }. For a new service, choose a name that no other service has.`;
  if (startEmpty || installed.includes(schema)) return undefined;
  const others = installed.join(', ');
  if (deployedBefore) {
    const elsewhere =
      others &&
      ` It is installed in the schema ${others}. If you changed tables.schema, undo that, or follow docs/recipes/move-a-service.md.`;
    return stop(
      schema,
      `This stack was deployed before, but Relaybox is not installed in the schema ${schema}.${elsewhere} If the server or the database was replaced, undo that. If the tables were dropped, restore them.`,
      STUCK_STACK,
    );
  }
  if (!schemaByDefault || installed.length === 0) return undefined;
  return `The migration has stopped, because it names no schema, and Relaybox is installed in the schema ${others}. If you meant an existing installation, pass --schema ${installed.map(shellQuote).join(' or --schema ')}. For another service, name a new schema, or pass --start-empty to use ${schema}. A function reads its schema from RELAYBOX_SCHEMA.`;
}

/** The refusal to recreate tables. Each of `missing` is a sentence without its full stop. */
export function lostTables(schema: string, missing: readonly string[]): string {
  return stop(
    schema,
    `${missing.join('. ')}. If a table was renamed or moved, undo that. If it was dropped and you need its data, restore it.`,
  );
}

/** The record that tells a rollback from a deployment is lost with the schema. */
const STUCK_STACK = 'If a stack is left in UPDATE_ROLLBACK_FAILED, fix the cause and run "cdk rollback".';

function stop(schema: string, reason: string, ...more: string[]): string {
  return [
    `The migration has stopped. ${reason}`,
    `To start with empty tables instead, deploy once with migration: { startEmpty: true }, or run "relaybox migrate --start-empty --schema ${shellQuote(schema)}".`,
    'The stored messages then never run, and their duplicates are handled again.',
    'If the stack has logins, give that command --function <the migrate function>, which also restores their rights.',
    ...more,
  ].join(' ');
}
