/** How a claim's places are shared out, and in which order its messages start. */
import { type DriverRow, textOrNull } from '../../../core/values.ts';
import type { ClaimedInboxMessage } from '../store.ts';
import type { Waiting } from './ring.ts';
import type { Share, Tenant } from './statements.ts';

/**
 * Deals the places evenly, so three tenants get 4, 3 and 3 of ten. None gets more than its room. If there are more tenants
 * than places, each gets one, and the claim ends once it is full. So the later ones stand in for any that are locked.
 */
export function deal(line: readonly Waiting[], places: number): (Waiting & Pick<Share, 'places'>)[] {
  const each = Math.floor(places / line.length);
  return line.map(({ tenant, room }, at) => {
    const share = at < places % line.length ? each + 1 : each;
    return { tenant, room, places: Math.min(room, Math.max(1, share)) };
  });
}

/** Claimed rows by their tenant. */
export function byTenant(rows: readonly DriverRow[]): Map<Tenant, DriverRow[]> {
  return Map.groupBy(rows, (row) => textOrNull(row['tenant']));
}

/** What is left of the shares once these rows are taken. */
export function sharesLeft(shares: readonly Share[], rows: readonly DriverRow[]): Share[] {
  const taken = byTenant(rows);
  return shares
    .map((share) => ({ ...share, places: share.places - (taken.get(share.tenant)?.length ?? 0) }))
    .filter(({ places }) => places > 0);
}

/** Each tenant's first message, then each one's second, and so on. */
export function interleaved(messages: readonly ClaimedInboxMessage[]): ClaimedInboxMessage[] {
  const queues = Map.groupBy(messages, ({ tenant }) => tenant).values();
  const numbered = [...queues].flatMap((queue) => [...queue.entries()]);
  return numbered.sort(([a], [b]) => a - b).map(([, message]) => message);
}
