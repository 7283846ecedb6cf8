/** The outbox port of 0.1.0, translated in both directions. */
import { methodsOf } from '../core/methods.ts';
import type {
  ClaimedOutboxMessage,
  FullOutboxStore,
  LaneLease,
  LaneSurvey,
  OutboxStore as Port,
  ReadRequest,
  ReadResult,
} from '../outbox/store/store.ts';

/** @deprecated Use `LaneSurvey`. */
export interface DueLane {
  readonly destination: string;
  readonly state: 'ready' | 'probe';
}

/** Where an unfinished message is. */
export interface BucketOf {
  readonly id: string;
  readonly destination: string;
  readonly bucket: number;
}

export interface OldOutboxMethods {
  /** @deprecated Use `survey`, and leave out the lanes that are `idle`. */
  dueLanes(): Promise<readonly DueLane[]>;
  /** @deprecated Use the lowest `nextDueSeconds` of `survey`. */
  secondsToNextDue(): Promise<number | undefined>;
  /** @deprecated Use `markUnavailable`. */
  openLane(outage: Parameters<FullOutboxStore['markUnavailable']>[0]): Promise<boolean>;
  /** @deprecated Use the `bucket` that `read` or `relaybox show` gives. */
  bucketsOf(ids: readonly string[]): Promise<readonly BucketOf[]>;
}

/** What a relay needs from a database. Test your own store with `relaybox/store-suite`. */
export interface OutboxStore extends Port, Partial<OldOutboxMethods> {}

/** Gives one of our stores the old methods. */
export function withOldMethods(
  store: FullOutboxStore,
  bucketsOf: OldOutboxMethods['bucketsOf'],
): FullOutboxStore & OldOutboxMethods {
  return {
    ...store,
    dueLanes: () => dueLanes(store),
    secondsToNextDue: () => secondsToNextDue(store),
    openLane: store.markUnavailable,
    bucketsOf,
  };
}

export async function dueLanes(store: FullOutboxStore): Promise<DueLane[]> {
  const lanes = await store.survey();
  return lanes.flatMap(({ destination, state }) => (state === 'idle' ? [] : { destination, state }));
}

export async function secondsToNextDue(store: FullOutboxStore): Promise<number | undefined> {
  const waits = (await store.survey()).flatMap(({ nextDueSeconds }) => nextDueSeconds ?? []);
  return waits.length > 0 ? Math.min(...waits) : undefined;
}

/**
 * Gives a store that has only the old methods their successors. Any other store is returned as it is.
 * @param destinations the lanes that the caller serves. The old store knows that a message waits, but not in which lane.
 */
export function withNewMethods(store: OutboxStore, destinations: readonly string[]): Port {
  const { dueLanes, secondsToNextDue, openLane, ...methods } = methodsOf(store);
  if (store.survey || !dueLanes || !secondsToNextDue || !openLane) return store;
  return {
    markUnavailable: openLane,
    ...methods,
    read: (lease, request) => (request.sample ? sample(store, lease, request) : store.read(lease, request)),
    async survey(): Promise<LaneSurvey[]> {
      const [due, nextDueSeconds] = await Promise.all([dueLanes(), secondsToNextDue()]);
      const states = new Map(due.map(({ destination, state }) => [destination, state]));
      const lanes = new Set([...states.keys(), ...(nextDueSeconds === undefined ? [] : destinations)]);
      return [...lanes].map((destination) => ({
        destination,
        state: states.get(destination) ?? 'idle',
        nextDueSeconds,
        failedKeys: [],
      }));
    },
  };
}

/** How many of the oldest due messages a sample chooses from. */
const SAMPLED = 1000;

/** The old `read` ignores `sample`. It would return the followers of an id in `except`, which breaks their key's order. */
async function sample(store: Port, lease: LaneLease, request: ReadRequest): Promise<ReadResult> {
  const { sample, from, except = [], limit, maxBytes, probe } = request;
  const { messages } = await store.read(lease, { limit: SAMPLED, maxBytes, ...(probe && { probe }) });
  const keyOf = (message: ClaimedOutboxMessage) => message.partitionKey ?? message;
  const excluded = new Set(messages.filter(({ id }) => except.includes(id)).map(keyOf));
  const direction = sample === 'oldest' ? 1n : -1n;
  const onward = messages.filter(
    (each) =>
      !excluded.has(keyOf(each)) &&
      (!from || (BigInt(each.sequence ?? from) - BigInt(from)) * direction >= 0n),
  );
  const end = sample === 'newest' ? onward.length : Math.ceil(Math.random() * onward.length);
  const picked = sample === 'oldest' ? onward.slice(0, limit) : onward.slice(0, end).slice(-limit);
  const keys = new Set(picked.map(keyOf));
  // Only the first message of a key finds it still in the set.
  return {
    messages: messages.filter((each) => keys.delete(keyOf(each))),
    more: picked.length < onward.length,
  };
}
