import { inject } from 'vitest';
import { neighboursOfReleases } from './neighbours.ts';
import { createDatabaseOn, type TestDatabase } from './server.ts';

export { asAdmin, type TestDatabase } from './server.ts';

/**
 * Creates a database with an application's objects, and none of Relaybox's. `settings` become the database's defaults,
 * e.g. `{ timezone: 'Asia/Kolkata' }`.
 */
export function createDatabase(settings: Record<string, string> = {}): Promise<TestDatabase> {
  return createDatabaseOn(inject('postgresUrl'), settings, inject('postgresNeighbours'));
}

export function createEmptyDatabase(): Promise<TestDatabase> {
  return createDatabaseOn(inject('postgresUrl'));
}

/** Like `createDatabase`, for a test that runs an earlier release. */
export async function createDatabaseForReleases(): Promise<TestDatabase> {
  const db = await createEmptyDatabase();
  await db.pool.query(neighboursOfReleases);
  return db;
}

/** The same database with another login. */
export function urlAs(url: string, user: string, password: string): string {
  return Object.assign(new URL(url), {
    username: encodeURIComponent(user),
    password: encodeURIComponent(password),
  }).href;
}
