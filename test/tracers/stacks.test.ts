import { join } from 'node:path';
import { expect, test } from 'vitest';
import { stacksOf } from '../support/infra/stacks-of.ts';
import { startCollector } from './servers.ts';
import { datadog, openTelemetry, vendorsFolder } from './vendors.ts';

test.each([datadog, openTelemetry])(
  "under $name, stacks are the same as with Node's flag",
  async (vendor) => {
    const { url } = await startCollector(vendor);
    const { withFlag, withBanner } = await stacksOf({
      banner: vendor.banner,
      flags: [join(vendorsFolder, 'loopback-only.cjs'), vendor.preload].map((file) => `--require=${file}`),
      env: {
        ...vendor.variables(url),
        NODE_PATH: join(vendorsFolder, 'node_modules'),
        ALLOWED_HOSTS: new URL(url).host,
      },
    });
    expect(withBanner).toContain('billing.ts:2:');
    expect(withBanner).toBe(withFlag);
  },
);
