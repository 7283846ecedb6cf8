/** How long the messages of each lane have waited for a worker. */
import type { Age, Figures, Follower, InboxLane, Queue } from '../port/figures.ts';
import type { Operations } from '../port/port.ts';
import type { LaneStatus } from '../responses/index.ts';
import { SWEEP_SECONDS } from '../wording/lane-state.ts';
import { longest, TenantLimits } from './tenants.ts';

export type Ages = Pick<
  LaneStatus,
  'oldestDueSeconds' | 'frontSeconds' | 'busyKeySeconds' | 'heldSeconds' | 'tenants'
>;

/** The most tenants of a lane that are read. Beyond that, its age leaves out no hold or cap, so that doubt notifies. */
export const MAX_TENANTS = 1000;

/** What is known about a type's ages, before its tenants' limits are read. */
interface Found {
  readonly figures: Figures;
  /** Empty in a lane without tenants. */
  readonly queues: readonly Queue[];
  readonly followers: readonly Age[];
  /** The lane's own front, if it has a tenant. */
  readonly front: readonly Age[];
}

/** The ages of these lanes, in their order. Without tenants, this usually sends no statement. */
export async function withAges(
  store: Operations,
  all: readonly Figures[],
): Promise<{ figures: Figures; ages: Ages }[]> {
  const queuesOf = await walkTenants(store, all);
  const hiddenIn = await hiddenFollowers(store, all, queuesOf);
  const lanes = all.map((figures): Found => {
    const { lane, parked } = figures;
    if (lane.box === 'outbox') return { figures, queues: [], followers: [], front: [] };
    const followers = [...parked.behindRunning, ...hiddenIn(lane)];
    return { figures, queues: queuesOf(lane), followers, front: frontOf(lane, figures) };
  });
  const limits = await TenantLimits.read(store, lanes.flatMap(queuesToRead));
  return lanes.map((found) => ({ figures: found.figures, ages: agesOf(found, limits) }));
}

type ByLane<Item> = (lane: InboxLane) => readonly Item[];

function byLane<Item>(items: readonly Item[], laneOf: (item: Item) => Omit<Queue, 'tenant'>): ByLane<Item> {
  const keyOf = ({ consumer, messageType }: Omit<Queue, 'tenant'>): string =>
    JSON.stringify([consumer, messageType]);
  const grouped = Map.groupBy(items, (item) => keyOf(laneOf(item)));
  return (lane) => grouped.get(keyOf(lane)) ?? [];
}

async function walkTenants(store: Operations, all: readonly Figures[]): Promise<ByLane<Queue>> {
  const lanes = all.flatMap(({ lane, counts }) =>
    lane.box === 'inbox' && counts.hasTenants && counts.due + counts.leased > 0 ? lane : [],
  );
  return byLane(lanes.length > 0 ? await store.dueQueues(lanes, MAX_TENANTS + 1) : [], (queue) => queue);
}

/** Other keys can fill the sample of parked rows, and so hide a busy one. */
async function hiddenFollowers(
  store: Operations,
  all: readonly Figures[],
  queuesOf: ByLane<Queue>,
): Promise<ByLane<Follower>> {
  const queues = all.flatMap(({ lane, parked }): readonly Queue[] => {
    if (lane.box === 'outbox' || !parked.isCut) return [];
    return queuesOf(lane).length > 0 ? queuesOf(lane) : [{ ...lane, tenant: null }];
  });
  return byLane(queues.length > 0 ? await store.busyKeys(queues) : [], ({ lane }) => lane);
}

function frontOf(lane: InboxLane, { frontSeconds: seconds, frontTenant: tenant }: Figures): Age[] {
  return seconds === null || tenant === null ? [] : [{ seconds, queue: { ...lane, tenant } }];
}

/** The walk's queues, and those of the greatest other ages. An age whose queue is not read counts in full. */
function queuesToRead({ figures, queues, followers, front }: Found): Queue[] {
  const ages = [...front, ...figures.waits.kept, ...figures.parked.behindWaiting, ...followers];
  const greatest = ages.filter(({ queue }) => queue.tenant !== null).sort((a, b) => b.seconds - a.seconds);
  return [...queues, ...greatest.slice(0, MAX_TENANTS).map(({ queue }) => queue)];
}

function agesOf({ figures, queues, followers, front }: Found, limits: TenantLimits): Ages {
  const { waits, parked } = figures;
  const late = (ages: readonly Age[]): number | null => longest(ages.map((age) => limits.latePart(age)));
  const fronts = queues.flatMap((queue) => limits.frontOf(queue) ?? []);
  const more = queues.length > MAX_TENANTS;
  const frontSeconds = queues.length === 0 || more ? figures.frontSeconds : late(fronts);
  const behindHead = late(followers);
  const isBusyKey =
    behindHead !== null && (frontSeconds === null || behindHead > frontSeconds + SWEEP_SECONDS);
  // A cap does not explain why a head waits.
  const heldSeconds = longest(parked.behindWaiting.map((age) => limits.sinceHold(age)));
  const tenants = limits.summary([...fronts, ...(more ? front : []), ...waits.kept, ...followers], more);
  return {
    oldestDueSeconds: longest([frontSeconds, late(waits.kept), behindHead]),
    ...(frontSeconds !== null && { frontSeconds }),
    ...(isBusyKey && { busyKeySeconds: behindHead }),
    ...(heldSeconds !== null && { heldSeconds }),
    ...(tenants && { tenants }),
  };
}
