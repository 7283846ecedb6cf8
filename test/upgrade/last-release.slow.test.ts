import { inject, test } from 'vitest';
import { expectUpgradeUnderTraffic } from './under-traffic.ts';

test.each(inject('builds').slice(-1))(
  'from $version, under traffic: nothing is lost, doubled or out of order',
  expectUpgradeUnderTraffic,
);
