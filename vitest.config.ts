import { defineConfig } from 'vitest/config';
import { onSqlServer, projectsOf, slowFiles, testFiles } from './test/support/projects.ts';

/** `npm test` runs the default mode, and `npm run test:slow` the mode `slow`. Each file is in one of them. */
export default defineConfig(({ mode }) => ({
  test: {
    projects:
      mode === 'slow'
        ? [...projectsOf(slowFiles), onSqlServer]
        : projectsOf(testFiles.filter((file) => !slowFiles.includes(file))),
    // Otherwise a module that one project has loaded through Vitest is loaded twice in another.
    sharedViteServer: false,
    globalSetup: ['test/support/global-folder.ts'],
    // Many tests wait for a lease or a timeout, so it takes four workers to keep two cores busy.
    maxWorkers: 4,
    silent: 'passed-only',
  },
}));
