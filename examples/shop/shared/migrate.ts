import type { Context } from 'aws-lambda';
import { drizzle } from 'drizzle-orm/node-postgres';
import { migrate } from 'drizzle-orm/node-postgres/migrator';
import { asPool, withTransaction } from 'relaybox/postgres/lambda';

/** Applies the Drizzle migrations that `addMigration` has copied into this function's bundle. */
export const handler = (_: unknown, context: Context) =>
  withTransaction(({ tx }) => migrate(drizzle(asPool(tx)), { migrationsFolder: `${__dirname}/drizzle` }), {
    context,
  });
