import { unsendable } from '../core/text.ts';
import { missingValueIn } from './missing-part.ts';

/**
 * What a text that fits the column must be to count as a tenant, if it does not. `add` and the envelopes share these
 * rules, so a handler can pass on any tenant that it gets. `relaybox_add` repeats them in SQL.
 */
export function brokenTenantRule(tenant: string): string | undefined {
  if (tenant === '' || missingValueIn(tenant)) return 'built from a field that every message has';
  // SQL Server ignores trailing spaces, and an operator would not see them.
  if (tenant !== tenant.trim()) return 'text without white space at its ends';
  return unsendable(tenant) ? 'text without control characters' : undefined;
}
