import type { TestProject } from 'vitest/node';
import { postgresNames } from '../../shared/engines/postgres/names.ts';
import { migrate } from '../../shared/engines/postgres/schema/migrate.ts';
import { neighbours } from './neighbours.ts';
import { asAdmin, createDatabaseOn } from './server.ts';
import { startTestServer } from './test-server.ts';

declare module 'vitest' {
  export interface ProvidedContext {
    /** Superuser URL of the PostgreSQL server that all test files share. */
    postgresUrl: string;
    /** The name of a database on it that holds only an application's objects. */
    postgresNeighbours: string;
    /** The name of a migrated copy of that one. Copying that takes a tenth of the time of a migration. */
    postgresTemplate: string;
  }
}

/** One server for the whole run; every test file makes a database of its own on it. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const given = process.env['RELAYBOX_TEST_POSTGRES_URL'];
  // Variables such as PGSSLMODE are for the developer's other databases, and the tests' own clients would obey them.
  if (!given)
    for (const name of Object.keys(process.env)) if (/^PG[A-Z]/.test(name)) delete process.env[name];
  const server = given ? { url: given, stop: async () => undefined } : await startTestServer();
  try {
    // Each of a run's many connections would otherwise hash the password 4,096 times. PostgreSQL 14 ignores this.
    if (!given)
      await asAdmin(server.url, (admin) =>
        admin.query(`SELECT set_config(name, '1', false) FROM pg_settings WHERE name = 'scram_iterations';
          ALTER ROLE postgres PASSWORD '${new URL(server.url).password}'`),
      );
    const livedIn = await createDatabaseOn(server.url);
    await asAdmin(livedIn.url, (admin) => admin.query(neighbours));
    const template = await createDatabaseOn(server.url, {}, livedIn.name);
    await migrate(template.pool, postgresNames()).finally(() => template.pool.end());
    project.provide('postgresUrl', server.url);
    project.provide('postgresNeighbours', livedIn.name);
    project.provide('postgresTemplate', template.name);
    return () =>
      template
        .drop()
        .then(livedIn.drop)
        .finally(() => server.stop());
  } catch (error) {
    await server.stop();
    throw error;
  }
}
