import { defineConfig } from 'vitest/config';
import { patience } from '../support/patience.ts';

/** Needs the packages of `.vendors`, which `npm run test:tracers` installs. */
export default defineConfig({
  test: {
    include: ['test/tracers/*.test.ts'],
    globalSetup: ['test/support/global-folder.ts', 'test/support/global-postgres.ts'],
    env: { AWS_EC2_METADATA_DISABLED: 'true' },
    silent: 'passed-only',
    ...patience,
    expect: { poll: { timeout: 120_000 } },
  },
});
