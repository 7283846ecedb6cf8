/** An application's own function, which runs node-pg-migrate on `tx`. */
export const PASTED = `import type { Context } from 'aws-lambda';
import { runner } from 'node-pg-migrate';
import { type Tools, withTransaction } from 'relaybox/postgres/lambda';

async function applyNextFile({ tx }: Tools) {
  await tx.query("SELECT pg_advisory_xact_lock(hashtext('pgmigrations'))"); // one deployment at a time
  const files = { dir: \`\${__dirname}/migrations\`, migrationsTable: 'pgmigrations' };
  return (await runner({ ...files, dbClient: tx, direction: 'up', count: 1, noLock: true })).length > 0;
}

export async function handler(_event: unknown, context: Context) {
  while (await withTransaction(applyNextFile, { context }));
}
`;
