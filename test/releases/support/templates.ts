import type pg from 'pg';
import { afterAll, inject } from 'vitest';
import { createDatabaseForReleases } from '../../support/database.ts';
import { createDatabaseOn, type TestDatabase } from '../../support/server.ts';
import type { Release } from '../releases.ts';
import { useDatabase } from './checks.ts';

/** Prepares one database for each release. The result gives a test a copy, which is faster than preparing another. */
export function templatesOf(prepare: (pool: pg.Pool, release: Release) => Promise<unknown>) {
  const templates = new Map<Release, TestDatabase>();
  afterAll(async () => {
    for (const template of templates.values()) await template.drop();
  });

  async function create(release: Release): Promise<TestDatabase> {
    const template = await createDatabaseForReleases();
    templates.set(release, template);
    // PostgreSQL copies no database that has a session.
    await prepare(template.pool, release).finally(() => template.pool.end());
    return template;
  }

  return async (release: Release) => {
    const { name } = templates.get(release) ?? (await create(release));
    return await useDatabase(() => createDatabaseOn(inject('postgresUrl'), {}, name));
  };
}
