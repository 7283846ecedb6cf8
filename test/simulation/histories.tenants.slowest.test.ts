/** A lane with tenants has a claim of its own, which could bring back any fault that the other claim once had. */
import { describe, expect, it } from 'vitest';
import { historyNames, historyOf } from './histories.ts';
import type { Settings } from './settings.ts';
import { simulate } from './simulate.ts';

describe.each<[string, Partial<Settings>]>([
  ['one tenant on every message', { tenants: 'one' }],
  ['a few capped tenants', { tenants: 'a few or none', maxPerTenant: 2 }],
])('with %s', (_, forced) => {
  it.each(historyNames)('%s', async (name) => {
    const history = historyOf(name);
    const { violations } = await simulate({ ...history, settings: { ...history.settings, ...forced } });
    expect(violations).toEqual([]);
  });
});
