import { errorText } from '../../../core/error-text.ts';
import { SchemaError } from '../../../core/errors.ts';
import { failedInFunction, sqlState } from '../driver/connection-errors.ts';
import type { Database } from '../driver/database.ts';

/** An unknown table, function or type. */
const UNKNOWN_NAME = ['42P01', '42883', '42704'];

/** An error's context is in the server's language, so this only looks for a function's name in it. */
const IN_CONTEXT = `
SELECT evtname AS trigger, evtfoid::regprocedure::text AS function
FROM pg_event_trigger JOIN pg_proc AS p ON p.oid = evtfoid
WHERE evtenabled <> 'D' AND strpos($1, quote_ident(proname) || '()') > 0 ORDER BY length(proname) DESC LIMIT 1`;

/** Explains an error that one of the application's event triggers raised during a migration. Otherwise returns undefined. */
export async function eventTriggerFailure(
  database: Database,
  cause: unknown,
): Promise<SchemaError | undefined> {
  if (!failedInFunction(cause)) return undefined;
  const answer = await database.query(IN_CONTEXT, [Object(cause).where]).catch(() => undefined);
  const found = answer?.rows[0];
  if (found === undefined) return undefined;
  const todo = UNKNOWN_NAME.includes(sqlState(cause) ?? '')
    ? `Relaybox migrates with only pg_catalog on the search path, so give the function its own: ALTER FUNCTION ${found['function']} SET search_path = <the schemas that it uses>, pg_temp. Then run the migration again.`
    : 'Fix the cause, then run the migration again.';
  return new SchemaError(
    `The event trigger ${found['trigger']} stopped the migration, because its function ${found['function']} failed: ${errorText(cause)}. ${todo}`,
    { cause },
  );
}
