/** A lane's tenants in words. It runs in the browser too: import nothing from Node. */
import type { LaneResponse, LaneStatus, LaneTenants, TenantWait } from '../responses/index.ts';
import { duration, oneLine, plural, sentences } from './format.ts';

export const TOO_MANY_TENANTS =
  'Too many tenants wait to read them all, so held and capped ones count as late too.';

/** `"acme"`. A sender has chosen the name. */
export function tenantName(tenant: string): string {
  return `"${oneLine(tenant, 60)}"`;
}

/** `"acme" (3 h, held until …)`. */
export function tenantWaitText({ tenant, dueSeconds, heldUntil, capped }: TenantWait): string {
  const limit = heldUntil ? `, held until ${heldUntil}` : capped ? ', at its maxPerTenant' : '';
  return `${tenantName(tenant)} (${duration(dueSeconds)}${limit})`;
}

/** Names the tenants that have waited longest, in a sentence or two. Empty if none waits. */
export function tenantsNote({ tenants }: Pick<LaneStatus, 'tenants'>): string {
  if (tenants === undefined) return '';
  const waits = tenants.longest.map(tenantWaitText).join(', ');
  return sentences(`${tenantsTitle(tenants)}: ${waits}.`, tenants.more && TOO_MANY_TENANTS);
}

export function tenantsTitle({ longest }: LaneTenants): string {
  return longest.length === 1 ? 'Waiting tenant' : 'Tenants that have waited longest';
}

/** `2 held tenants`. */
export function heldTenantsText({ tenants }: Pick<LaneStatus, 'tenants'>): string {
  return plural({ count: tenants?.held ?? 0, more: tenants?.more ?? false }, 'held tenant');
}

/** What `resume` has ended in a lane that was not paused, as sentences. Empty if that was nothing. */
export function endedHoldsText({ endedHolds }: LaneResponse): string {
  if (endedHolds === undefined) return '';
  const { ofType, tenants } = endedHolds;
  const ofTenants =
    tenants === 1 ? 'The hold of 1 tenant has' : `The holds of ${plural(tenants, 'tenant')} have`;
  return sentences(
    ofType && 'That hold has been ended.',
    tenants > 0 && `${ofTenants} been ended${ofType ? ' too' : ''}.`,
  );
}
