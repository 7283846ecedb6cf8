import { readdirSync } from 'node:fs';
import type { Context } from 'aws-lambda';
import { runner } from 'node-pg-migrate';
import { type Tools, withTransaction } from '../../../shared/lambda/postgres/index.ts';

const dir = `${__dirname}/migrations`;

async function applyNextFile({ tx }: Tools): Promise<boolean> {
  await tx.query("SELECT pg_advisory_xact_lock(hashtext('pgmigrations'))");
  const files = { dir, migrationsTable: 'pgmigrations' };
  return (await runner({ ...files, dbClient: tx, direction: 'up', count: 1, noLock: true })).length > 0;
}

/** Notes how many files this version has, so that the scenario sees which versions ran. */
async function noteRun({ tx }: Tools): Promise<void> {
  await tx.query('CREATE TABLE IF NOT EXISTS ticket_runs (id serial, files int)');
  await tx.query('INSERT INTO ticket_runs (files) VALUES ($1)', [readdirSync(dir).length]);
}

export async function handler(event: unknown, context: Context): Promise<void> {
  // The emulator's rule repeats the trigger's run, with an event of its own.
  if (!('requestContext' in Object(event))) await withTransaction(noteRun, { context });
  while (await withTransaction(applyNextFile, { context }));
}
