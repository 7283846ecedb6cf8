import { defineConfig } from 'vitest/config';
import { testsIn } from '../support/tiers.ts';

/** Needs a package registry, so it isn't part of `npm test`: `npm run test:package`. */
export default defineConfig(({ mode }) => ({
  test: {
    include: testsIn('test/package', mode),
    globalSetup: [
      'test/support/global-postgres.ts',
      'test/package/global-pack.ts',
      // The second tier only needs the tarball.
      ...(mode === 'slow' ? [] : ['test/package/global-install.ts']),
    ],
    maxWorkers: 3,
    // On a busy machine, a single install takes many minutes.
    testTimeout: 1_500_000,
    hookTimeout: 1_500_000,
  },
}));
