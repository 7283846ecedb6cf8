import type { DriverRow } from '../../../shared/core/values.ts';
import type { InboxLane } from '../../../shared/inbox/store/store.ts';
import { rateOf } from '../settings.ts';
import type { World } from '../world.ts';

/** No window holds more starts than a type's rate allows, whatever fails. A throttled type is not claimed. */
export function limits(world: World): void {
  const { clock, settings } = world;
  const starts = new Map<string, number[]>();
  world.on('called', ({ type, name }) => {
    const rate = rateOf(settings, type);
    if (!rate) return;
    const recent = [...(starts.get(type) ?? []), clock.now].filter(
      (at) => at > clock.now - rate.perSeconds * 1000,
    );
    starts.set(type, recent);
    if (recent.length > rate.max) world.violate('rate', `${name} is start ${recent.length} of its window`);
  });

  const heldUntil = new Map<string, number>();
  world.on('stored', ({ method, args, result }) => {
    const [{ messageType = '' } = {}, hold] = args as [Partial<InboxLane>?, { seconds: number }?];
    const until = heldUntil.get(messageType) ?? 0;
    if (method === 'inbox.throttle' && hold)
      heldUntil.set(messageType, Math.max(until, clock.now + hold.seconds * 1000));
    // A claim's later statements only complete what these two have begun.
    const leases =
      (method === 'inbox.claimUnkeyed' && (result as DriverRow[]).some((row) => row['lock_token'])) ||
      (method === 'inbox.leaseKeys' && (result as { leased: unknown[] }).leased.length > 0);
    if (leases && clock.now < until - 1)
      world.violate('hold', `${messageType} was claimed while it was throttled`);
  });
}
