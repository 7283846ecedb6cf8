import { defineConfig } from 'vitest/config';
import { onPostgres, onSqlServer, onTheCdk } from './test/support/engine/projects.ts';

/** Each engine is a project, and so are the CDK's tests: `npx vitest run --project postgres`. */
export default defineConfig({
  test: {
    projects: [onPostgres, onSqlServer, onTheCdk],
    globalSetup: ['test/support/global-folder.ts', 'test/support/global-bundles.ts'],
    // Many tests wait for a lease or a timeout, so it takes four workers to keep two cores busy.
    maxWorkers: 4,
    silent: 'passed-only',
  },
});
