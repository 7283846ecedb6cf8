/** The causes of a type whose tenants wait on purpose, but for too long. They name no tenant, because a cause becomes a metric. */
import type { LaneStatus } from '../responses/index.ts';
import { HELD_SECONDS } from '../wording/diagnosis.ts';
import { type Cause, SETTLE_SECONDS } from './cause.ts';
import { MAX_ENDED_ROWS } from './failures.ts';
import type { Look } from './look.ts';

type Told = Pick<Cause, 'kind' | 'words' | 'confirmSeconds'>;

export async function ofTenants(
  { store }: Look,
  { lane, pause, tenants }: LaneStatus,
): Promise<Told | undefined> {
  if (tenants === undefined || pause) return undefined;
  if ((tenants.cappedSeconds ?? 0) > HELD_SECONDS) {
    return {
      kind: 'capped tenant',
      words: (lanes) =>
        `Messages of ${lanes} have been due for a day, because their tenant is at the handler's maxPerTenant.`,
      confirmSeconds: SETTLE_SECONDS,
    };
  }
  // One customer's server may be down for days. Only if nothing passes is the cause likely to be yours.
  if ((tenants.heldSeconds ?? 0) <= HELD_SECONDS) return undefined;
  const lastDay = { since: HELD_SECONDS, within: MAX_ENDED_ROWS, sort: [], limit: 1, brief: true };
  if ((await store.list({ ...lane, ...lastDay, state: 'processed' })).length > 0) return undefined;
  const beyond = await store.endedBeyond?.(HELD_SECONDS, MAX_ENDED_ROWS);
  return {
    kind: 'held tenants',
    words: (lanes) =>
      `No message of ${lanes} has got through for a day, and the handler keeps holding tenants (Throttled).`,
    // A search that was cut short has seen only part of the day, so the cycles must watch a whole one.
    confirmSeconds: beyond?.length ? HELD_SECONDS : SETTLE_SECONDS,
  };
}
