import { defineConfig } from 'vitest/config';

/** Needs a package registry, so it isn't part of `npm test`: `npm run test:package`. */
export default defineConfig({
  test: {
    include: ['test/package/*.test.ts'],
    globalSetup: ['test/support/global-postgres.ts', 'test/package/global-install.ts'],
    maxWorkers: 3,
    // On a busy machine, a single install takes many minutes.
    testTimeout: 1_500_000,
    hookTimeout: 1_500_000,
  },
});
