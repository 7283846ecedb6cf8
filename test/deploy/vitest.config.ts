import { defineConfig } from 'vitest/config';
import { patience } from '../support/patience.ts';

/** Needs PgBouncer, openssl and Python, so it isn't part of `npm test`: `npm run test:deploy`. */
export default defineConfig({
  test: {
    include: ['test/deploy/*.test.ts'],
    provide: { engine: 'postgres' },
    env: { AWS_EC2_METADATA_DISABLED: 'true', CDK_VALIDATION: 'false' },
    globalSetup: ['test/support/global-bundles.ts', 'test/support/global-postgres.ts'],
    setupFiles: ['test/support/quiet.ts'],
    maxWorkers: 2,
    silent: 'passed-only',
    ...patience,
  },
});
