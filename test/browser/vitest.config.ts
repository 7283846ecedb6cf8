import { defineConfig } from 'vitest/config';
import { patience } from '../support/patience.ts';

/** Needs Chromium, so it isn't part of `npm test`: `npm run test:browser`. */
export default defineConfig({
  test: {
    include: ['test/browser/*.test.ts'],
    provide: { engine: 'postgres', screenshots: process.argv.includes('--update') },
    globalSetup: ['test/support/global-postgres.ts'],
    fileParallelism: false,
    ...patience,
  },
});
