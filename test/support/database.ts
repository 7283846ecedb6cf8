import { inject } from 'vitest';
import { createDatabaseOn, type TestDatabase } from './server.ts';

export { asAdmin, type TestDatabase } from './server.ts';

/** Creates an empty database on the run's server. `settings` become the database's defaults, e.g. `{ timezone: 'Asia/Kolkata' }`. */
export function createDatabase(settings: Record<string, string> = {}): Promise<TestDatabase> {
  return createDatabaseOn(inject('postgresUrl'), settings);
}

/** The same database with another login. */
export function urlAs(url: string, user: string, password: string): string {
  return Object.assign(new URL(url), {
    username: encodeURIComponent(user),
    password: encodeURIComponent(password),
  }).href;
}
