import { randomUUID } from 'node:crypto';
import { Deadline } from '../../core/deadline.ts';
import { defaults } from '../../core/defaults.ts';
import { storable } from '../../core/text.ts';
import { type DriverRow, isTrue } from '../../core/values.ts';
import type { OutboxRow } from '../../message/message.ts';
import { Exclusive } from './exclusive.ts';
import { type Quota, Quotas, withoutOvertakers } from './quotas.ts';
import { claimedMessage } from './rows.ts';
import type {
  Breaker,
  ClaimedOutboxMessage,
  FullOutboxStore,
  LaneLease,
  LeaseRequest,
  ReadRequest,
  ReadResult,
  Settlement,
  SettleOptions,
  SettleResult,
  Unpublished,
} from './store.ts';

/** An engine's statements for lanes and their leases. */
export interface OutboxLanes extends Pick<FullOutboxStore, 'survey' | 'release' | 'recordCycle'> {
  /** Returns the ids that were new. */
  insert(rows: readonly OutboxRow[]): Promise<ReadonlySet<string>>;
  /** Returns the buckets it took. */
  lease(request: LeaseRequest, token: string): Promise<readonly number[]>;
  /** Creates the lane's lease rows, and returns how many were missing. */
  makeLeases(destination: string): Promise<number>;
}

/** An engine's reads. Rows come in sequence order, and those beyond the byte limit have a null payload. */
export interface OutboxReads {
  /** The oldest due rows of each bucket, up to its quota. */
  due(lease: LaneLease, request: ReadRequest, quotas: readonly Quota[]): Promise<readonly DriverRow[]>;
  /** The due rows among `ids`. */
  only(lease: LaneLease, request: ReadRequest, ids: readonly string[]): Promise<readonly DriverRow[]>;
  /** Chooses the ids for `request.sample`. */
  sample(lease: LaneLease, request: ReadRequest): Promise<readonly string[]>;
  /** Parks the blocked rows and nearby rows of their keys. Returns how many. */
  park(lease: LaneLease, blocked: Blocked): Promise<number>;
}

/** The rows that a read met behind an earlier row of their key. */
export interface Blocked {
  readonly messages: readonly ClaimedOutboxMessage[];
  /** Their buckets, each with the lowest sequence met there. */
  readonly buckets: readonly { readonly bucket: number; readonly lowest: string | null }[];
}

/** What one statement of a settle changed. */
export type Settled = Omit<SettleResult, 'lost'>;

/** An engine's writes. Each checks the lease's token and extends the lease. */
export interface OutboxSettles extends Pick<FullOutboxStore, 'applyKeyPolicy'> {
  published(
    lease: LaneLease,
    messages: readonly ClaimedOutboxMessage[],
    options: SettleOptions,
  ): Promise<Settled>;
  /** A null `retryInSeconds` ends the message in Failed. */
  failed(
    lease: LaneLease,
    failures: readonly (Unpublished & { readonly retryInSeconds: number | null })[],
    options: SettleOptions,
  ): Promise<Settled>;
}

/** All that a SQL engine provides for the outbox. */
export interface OutboxEngine {
  readonly lanes: OutboxLanes;
  readonly reads: OutboxReads;
  readonly settles: OutboxSettles;
  readonly breaker: Breaker;
}

/** How long one read keeps parking rows when it finds nothing else. Well within a lease. */
const PARKING_MS = 5_000;

/** Builds an outbox store from an engine's statements. `exclusive` keeps one lease's writes from overlapping. */
export function outboxStore(engine: OutboxEngine, exclusive: Exclusive = new Exclusive()): FullOutboxStore {
  const { lanes, reads, settles, breaker } = engine;
  const quotas = new Quotas();

  async function rowsFor(lease: LaneLease, request: ReadRequest) {
    const ids = request.sample ? await reads.sample(lease, request) : request.only;
    if (ids) {
      const rows = await reads.only(lease, request, ids);
      return { rows, full: rows.length >= request.limit };
    }
    const shares = quotas.share(lease, request.limit);
    const rows = await reads.due(lease, request, shares);
    return { rows: withoutOvertakers(rows, shares), full: quotas.learn(lease, shares, rows, request.limit) };
  }

  async function read(lease: LaneLease, request: ReadRequest): Promise<ReadResult> {
    if (lease.buckets.length === 0 || request.limit <= 0) return { messages: [], more: false };
    const parking = Deadline.in(PARKING_MS);
    for (;;) {
      const { rows, full } = await rowsFor(lease, request);
      const { messages, blocked } = sortOut(lease.destination, rows);
      const more = full || messages.length < rows.length;
      if (blocked.length === 0) return { messages, more };
      // Never park during a settle. It could end the message that these rows wait for, and not see them to unpark them.
      const parked = await exclusive.run(lease.token, () => reads.park(lease, byBucket(blocked)));
      if (messages.length > 0 || parked === 0 || parking.remainingMs() <= 0) return { messages, more };
    }
  }

  return {
    ...breaker,
    ...leasesOf(lanes),
    survey: lanes.survey,
    recordCycle: lanes.recordCycle,
    applyKeyPolicy: settles.applyKeyPolicy,
    read,
    settle: (lease, settlement, options) =>
      exclusive.run(lease.token, () => settle(settles, lease, settlement, options)),

    async add(rows) {
      if (rows.length === 0) return [];
      const added = new Set([...(await lanes.insert(rows))].map((id) => id.toLowerCase()));
      // Of two rows with the same id, only the first was added.
      return rows.map(({ id }) => ({ id, added: added.delete(id.toLowerCase()) }));
    },
  };
}

/** All that operators need of the store. Without the rest, the bundle of maintain has no reads and settles. */
export function leasesOf(lanes: OutboxLanes): Pick<FullOutboxStore, 'lease' | 'release'> {
  return { lease: (request) => takeLease(lanes, request), release: lanes.release };
}

async function takeLease(lanes: OutboxLanes, request: LeaseRequest): Promise<LaneLease | undefined> {
  const { destination } = request;
  const token = randomUUID();
  const buckets = [...(await lanes.lease(request, token))];
  // A new lane has no lease rows yet.
  if (buckets.length < (request.buckets?.length ?? 1) && (await lanes.makeLeases(destination)) > 0) {
    buckets.push(...(await lanes.lease(request, token)));
  }
  return buckets.length > 0 ? { destination, token, buckets } : undefined;
}

function sortOut(destination: string, rows: readonly DriverRow[]) {
  const messages: ClaimedOutboxMessage[] = [];
  const blocked: ClaimedOutboxMessage[] = [];
  for (const row of rows) {
    if (row['payload'] === null) break;
    if (isTrue(row['blocked'])) blocked.push(claimedMessage(destination, row));
    // `overtakes`: an earlier row of the key committed during the read. The next read returns both.
    else if (!isTrue(row['overtakes'])) messages.push(claimedMessage(destination, row));
  }
  return { messages, blocked };
}

function byBucket(messages: readonly ClaimedOutboxMessage[]): Blocked {
  const groups = [...Map.groupBy(messages, ({ bucket }) => bucket)];
  return {
    messages,
    buckets: groups.map(([bucket, [first]]) => ({ bucket, lowest: first?.sequence ?? null })),
  };
}

/** One statement if every message was published, and a second one for failures. */
async function settle(
  settles: OutboxSettles,
  lease: LaneLease,
  { published, failed, rejected }: Settlement,
  options: SettleOptions,
): Promise<SettleResult> {
  const failures = [...failed, ...rejected.map((each) => ({ ...each, retryInSeconds: null }))].map(
    (each) => ({
      ...each,
      reason: storable(each.reason),
    }),
  );
  const answers: Settled[] = [];
  if (failures.length === 0) answers.push(await settles.published(lease, published, options));
  else {
    // Only the last statement may release the lease.
    const leaseMs = options.leaseMs || defaults.bucketLeaseSeconds * 1000;
    if (published.length > 0)
      answers.push(await settles.published(lease, published, { ...options, leaseMs }));
    answers.push(await settles.failed(lease, failures, options));
  }
  const settled = new Set(answers.flatMap((answer) => answer.settled));
  const asked = [...published, ...failures.map(({ message }) => message)];
  return {
    settled: [...settled],
    ended: answers.flatMap((answer) => answer.ended),
    lost: asked.map(({ id }) => id).filter((id) => !settled.has(id)),
    buckets: answers.at(-1)?.buckets ?? [],
    freed: [...new Set(answers.flatMap((answer) => answer.freed))],
  };
}
