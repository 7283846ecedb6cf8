import { defineConfig } from 'vitest/config';
import { patience } from '../support/patience.ts';

/** Builds every release from git, which needs the history and a package registry: `npm run test:upgrade`. */
export default defineConfig({
  test: {
    include: ['test/upgrade/*.test.ts'],
    globalSetup: [
      'test/support/global-folder.ts',
      'test/support/global-postgres.ts',
      'test/support/global-bundles.ts',
      'test/upgrade/global-builds.ts',
    ],
    setupFiles: ['test/support/quiet.ts'],
    // The stores' tests mostly wait.
    maxWorkers: 3,
    silent: 'passed-only',
    ...patience,
    // Node loads the releases as it would for a user.
    server: { deps: { external: [/\/dist\//] } },
  },
});
