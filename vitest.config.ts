import { defineConfig } from 'vitest/config';
import { onSqlServer, projectsOf, testFiles } from './test/support/projects.ts';

export default defineConfig({
  test: {
    projects: [...projectsOf(testFiles), onSqlServer],
    globalSetup: ['test/support/global-folder.ts'],
    // Many tests wait for a lease or a timeout, so it takes four workers to keep two cores busy.
    maxWorkers: 4,
    silent: 'passed-only',
  },
});
