import { defineConfig } from 'vitest/config';
import { patience } from '../support/patience.ts';

/** Installs and starts LocalStack, which needs Python and a package registry: `npm run test:localstack`. */
export default defineConfig({
  test: {
    include: ['test/localstack/*.test.ts'],
    globalSetup: [
      'test/support/global-folder.ts',
      'test/support/global-bundles.ts',
      'test/support/global-postgres.ts',
      'test/localstack/global-localstack.ts',
    ],
    env: { AWS_EC2_METADATA_DISABLED: 'true', CDK_VALIDATION: 'false' },
    // One worker waits a minute for a schedule, while the other works.
    maxWorkers: 2,
    silent: 'passed-only',
    ...patience,
    expect: { poll: { timeout: 120_000, interval: 250 } },
  },
});
