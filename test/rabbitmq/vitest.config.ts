import { defineConfig } from 'vitest/config';
import { patience } from '../support/patience.ts';

/** Installs and starts RabbitMQ, which needs micromamba and conda-forge: `npm run test:rabbitmq`. */
export default defineConfig({
  test: {
    include: ['test/rabbitmq/*.test.ts'],
    globalSetup: ['test/support/global-folder.ts', 'test/support/global-postgres.ts'],
    env: { AWS_EC2_METADATA_DISABLED: 'true', POWERTOOLS_METRICS_DISABLED: 'true' },
    silent: 'passed-only',
    // The tests share one running service, so those after a failure would only wait for their limits.
    bail: 1,
    ...patience,
    hookTimeout: 900_000,
    expect: { poll: { timeout: 240_000, interval: 250 } },
  },
});
