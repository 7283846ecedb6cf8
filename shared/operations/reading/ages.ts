/** How long the messages of each lane have waited for a worker. */
import type { Figures, Follower } from '../port/figures.ts';
import type { Operations } from '../port/port.ts';
import type { LaneStatus } from '../responses/index.ts';
import { SWEEP_SECONDS } from '../wording/lane-state.ts';

export type Ages = Pick<LaneStatus, 'oldestDueSeconds' | 'frontSeconds' | 'busyKeySeconds' | 'heldSeconds'>;

/** Returns a function that answers for each of these lanes. */
export async function agesAmong(
  store: Operations,
  all: readonly Figures[],
): Promise<(figures: Figures) => Ages> {
  const followers = await hiddenFollowers(store, all);
  return ({ lane, frontSeconds, waits, parked }) => {
    const found = followers.get(JSON.stringify(lane)) ?? [];
    const behindHead = longest([parked.followerSeconds, ...found.map(({ seconds }) => seconds)]);
    const isBusyKey =
      behindHead !== null && (frontSeconds === null || behindHead > frontSeconds + SWEEP_SECONDS);
    return {
      oldestDueSeconds: longest([frontSeconds, waits.keptSeconds, behindHead]),
      ...(frontSeconds !== null && { frontSeconds }),
      ...(isBusyKey && { busyKeySeconds: behindHead }),
      ...(parked.heldSeconds !== null && { heldSeconds: parked.heldSeconds }),
    };
  };
}

/** Other keys can fill the sample of parked rows, and so hide a busy one. Returns its followers by their lane. */
async function hiddenFollowers(store: Operations, all: readonly Figures[]): Promise<Map<string, Follower[]>> {
  const queues = all.flatMap(({ lane, parked }) =>
    lane.box === 'inbox' && parked.isCut ? { ...lane, tenant: null } : [],
  );
  const followers = queues.length > 0 ? await store.busyKeys(queues) : [];
  return Map.groupBy(followers, ({ lane }) => JSON.stringify(lane));
}

function longest(ages: readonly (number | null)[]): number | null {
  const known = ages.filter((seconds) => seconds !== null);
  return known.length > 0 ? known.reduce((most, seconds) => Math.max(most, seconds)) : null;
}
