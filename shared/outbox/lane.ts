/**
 * A `LaneSession` is one lease on some buckets of a lane, from taking it to releasing it.
 *
 *   PROBING    The destination is unavailable. One message is on the wire, and nothing else is under way.
 *      │       If it passes, the messages that earlier probes tried are sent again. If not: RELEASED.
 *      ▼
 *   FLOWING    Up to three batches are under way: one being read, one on the wire, one being settled.
 *    │   ▲     A read leaves out the other two by id. A session on an available destination starts here.
 *    │   │
 *    ▼   │ a fresh read, with nothing left out
 *   FLUSHING   A message was not published, so the batch read ahead may contain later messages of its key.
 *      │       Nothing is on the wire. The session waits for the settle and drops what it read ahead.
 *      │       Then the batch's inconclusive messages are sent again, under the extended lease.
 *      ▼
 *   RELEASED   Reached when the buckets are empty, `sliceMs` or the time is up, a bucket is lost, the destination
 *              is unavailable or the database fails. Reads and settles under way finish first.
 *
 *   BYPASSING  A session of its own, when poison has stopped one of the above. It sends each due message once, alone,
 *              and steps over the unanswered ones. One batch is under way at a time. Then: RELEASED.
 *
 * Each settle extends the lease. The session counts the lease from before it asked for it, less a margin, and gives
 * no call more time than that. So it stops sending before another relay can take the buckets.
 */

import { backoffSeconds } from '../core/backoff.ts';
import { bisect } from '../core/bisect.ts';
import { Deadline } from '../core/deadline.ts';
import { defaults } from '../core/defaults.ts';
import { stepListener } from '../core/steps.ts';
import type { GuardedPublisher } from '../publish/guarded.ts';
import type { BusyKeys } from './busy-keys.ts';
import type { Recovery } from './recovery.ts';
import type { RelayContext } from './relay-options.ts';
import { report, stepsOf } from './report.ts';
import { type BatchOutcome, Sending } from './send.ts';
import { type SendTuner, trustMs } from './send-tuner.ts';
import type {
  ClaimedOutboxMessage,
  LaneLease,
  Outage,
  Probe,
  ReadRequest,
  ReadResult,
  Sample,
  SettleOptions,
} from './store/store.ts';

/** One destination during one invocation of the relay. */
export interface Lane extends RelayContext {
  readonly destination: string;
  readonly publisher: GuardedPublisher;
  readonly tuner: SendTuner;
  readonly recovery: Recovery;
  readonly busyKeys: BusyKeys;
  readonly settleOptions: SettleOptions;
  /** This lane's current share of `options.maxBytes`. */
  maxBytes(): number;
  /** Runs the statement that begins work on this lane. All lanes share one queue for these statements. */
  inTurn<T>(work: () => Promise<T>): Promise<T>;
}

/** A bypass steps over at most this many messages. That bounds the calls to a broker that is down after all. */
const BYPASS_MESSAGES = 2_000;
const BYPASS_MS = 60_000;

/** Publishes the messages of the buckets it has leased. Always call `release`. */
export class LaneSession {
  /** How many outcomes this session has written. */
  settled = 0;
  readonly #lane: Lane;
  readonly #lease: LaneLease;
  /** Until then, no other relay can have taken the buckets. */
  #trusted: Deadline;
  #released = false;
  #pendingRead: Promise<ReadResult> | undefined;
  #pendingSettle: Promise<void> | undefined;

  private constructor(lane: Lane, lease: LaneLease, trusted: Deadline) {
    this.#lane = lane;
    this.#lease = lease;
    this.#trusted = trusted;
  }

  /** Leases up to `limit` buckets. Returns undefined if no free bucket has due messages. */
  static async take(lane: Lane, limit: number): Promise<LaneSession | undefined> {
    const { leaseMs } = lane.options;
    const trusted = Deadline.in(trustMs(leaseMs));
    const lease = await lane.store.lease({ destination: lane.destination, leaseMs, limit });
    return lease && new LaneSession(lane, lease, trusted);
  }

  /** PROBING. */
  async probe(probe: Probe): Promise<Outage | 'passed' | 'untried'> {
    const message =
      (await this.#readOne({ probe, ...(await this.#whereToProbe(probe)), except: probe.tried })) ??
      // No untried message was found, so repeat one. Avoid the latest, or chance could pick the same poison each time.
      (await this.#readOne({ probe, sample: 'random', except: probe.tried.slice(-1) })) ??
      (await this.#readOne({ probe, sample: 'random' }));
    if (!message) return 'untried';
    const { answeredAt } = this.#lane.tuner;
    const outcome = await this.#sending().each([message]);
    await this.#settle(1, outcome);
    if (!outcome.unavailable) this.#lane.recovery.passedSequence = message.sequence ?? undefined;
    // A message that was rejected before the call says nothing about the broker.
    return outcome.unavailable ?? (this.#lane.tuner.answeredAt === answeredAt ? 'untried' : 'passed');
  }

  /**
   * Poison tends to be added together, so probes try both ends of the lane first. Then, of every four, two try the
   * newest message, one bisects the lane, and one picks at random, because gaps in the sequence can mislead a bisection.
   *
   * Good messages between two runs of poison need up to 80 probes, if they stand together and make up a tenth of the
   * lane.
   */
  async #whereToProbe(probe: Probe): Promise<Partial<ReadRequest>> {
    const { failures } = probe;
    if (failures % 2 === 1) return { sample: 'newest' };
    if (failures % 4 === 2) return { sample: failures === 2 ? 'oldest' : 'random' };
    const end = async (sample: Sample) => (await this.#readOne({ probe, sample }))?.sequence ?? 0;
    return { sample: 'oldest', from: bisect(await end('oldest'), await end('newest'), failures / 4) };
  }

  /**
   * Resends the messages of failed probes, or a batch's inconclusive messages. The broker has accepted another message
   * since they failed, so a new failure can use up an attempt.
   */
  async retry(tried: readonly string[], of: 'probes' | 'batch'): Promise<Outage | undefined> {
    this.#lane.recovery.notePoison();
    const { messages } = await this.#read({ only: tried, limit: tried.length });
    const keys = Map.groupBy(messages, (message) => message.partitionKey ?? message);
    const firsts: ClaimedOutboxMessage[] = [];
    for (const [first] of keys.values())
      if (first && (of === 'batch' || (await this.#leadsItsKey(first)))) firsts.push(first);
    if (firsts.length === 0) return undefined;
    const outcome = await this.#sending().again(firsts);
    await this.#settle(firsts.length, outcome);
    return outcome.unavailable;
  }

  /**
   * Whether a probe message is still the first of its key. An operator may have replayed or requeued earlier ones since
   * the probe. A sample that starts at this message then returns the earliest of those instead.
   */
  async #leadsItsKey({ id, partitionKey, sequence }: ClaimedOutboxMessage): Promise<boolean> {
    if (!partitionKey || sequence === null) return true;
    return (await this.#readOne({ sample: 'oldest', from: sequence }))?.id === id;
  }

  /** FLOWING and FLUSHING. Returns the outage that ended the session, if one did. */
  async drain(): Promise<Outage | undefined> {
    const slice = Deadline.in(this.#lane.options.sliceMs);
    let previous: readonly string[] = [];
    do {
      const { messages, more } = await (this.#pendingRead ?? this.#readFresh());
      if (messages.length === 0 || this.#leftMs() <= 0) break;
      const ids = messages.map(({ id }) => id);
      const last = !more || slice.remainingMs() <= 0;
      this.#pendingRead = last ? undefined : inBackground(this.#read({ except: [...previous, ...ids] }));
      const outcome = await this.#send(messages);
      const clean = !outcome.checked && outcome.published.length === messages.length;
      await this.#pendingSettle;
      this.#pendingSettle = inBackground(this.#settle(messages.length, outcome, clean && last));
      previous = clean ? ids : [];
      if (clean && last) break;
      if (clean) continue;
      await this.#flush();
      const { unavailable, inconclusive } = outcome;
      const outage =
        unavailable ?? (inconclusive.length > 0 ? await this.retry(inconclusive, 'batch') : undefined);
      if (outage || decided(outcome) === 0 || slice.remainingMs() <= 0) return outage;
    } while (this.#lane.recovery.state !== 'timing-out');
    await this.#flush();
    return undefined;
  }

  /**
   * BYPASSING. Works outwards from the probe message and inwards from the ends of the lane, and keeps to a direction
   * while messages pass. Returns an outage if any message went unanswered.
   */
  async bypassPoison(): Promise<Outage | undefined> {
    const { options, publisher, recovery } = this.#lane;
    // Each message gets its own call, so it takes more calls to keep the usual number of messages in flight.
    const limit = options.parallelism * Math.min(10, publisher.limits.entries);
    const end = Deadline.in(BYPASS_MS);
    const except: string[] = [];
    let outage: Outage | undefined;
    const directions = [...new Set([recovery.passedSequence, undefined])].flatMap((from) =>
      (['newest', 'oldest'] as const).map((sample) => ({ sample, from })),
    );
    while (recovery.state !== 'clear' && except.length < BYPASS_MESSAGES && end.remainingMs() > 0) {
      const direction = directions.shift();
      if (!direction) break;
      const { messages } = await this.#read({ ...direction, except, limit });
      const outcome = await this.#sending().each(messages);
      if (decided(outcome) === 0 && !outcome.unavailable) continue;
      await this.#settle(messages.length, outcome);
      outage = outcome.unavailable ?? outage;
      except.push(...(outcome.unavailable?.tried ?? []));
      if (outcome.published.length > 0) directions.unshift(direction);
      else directions.push(direction);
    }
    recovery.clear();
    return outage;
  }

  /** RELEASED. */
  async release(): Promise<void> {
    await Promise.allSettled([this.#pendingRead, this.#pendingSettle]);
    if (!this.#released) await this.#lane.store.release(this.#lease);
    this.#released = true;
  }

  /** FLUSHING. */
  async #flush(): Promise<void> {
    await Promise.all([this.#pendingSettle, this.#pendingRead]);
    this.#pendingRead = undefined;
  }

  #read(request: Partial<ReadRequest>): Promise<ReadResult> {
    const { store, tuner, maxBytes } = this.#lane;
    return store.read(this.#lease, { limit: tuner.batchSize, maxBytes: maxBytes(), ...request });
  }

  async #readFresh(): Promise<ReadResult> {
    const { tuner, busyKeys } = this.#lane;
    const read = (request: Partial<ReadRequest> = {}) =>
      this.#read({ ...request, limit: tuner.firstBatchSize });
    return await busyKeys.addOtherKeys(await read(), read);
  }

  async #readOne(request: Partial<ReadRequest>): Promise<ClaimedOutboxMessage | undefined> {
    await this.#pendingSettle;
    return (await this.#read({ ...request, limit: 1 })).messages[0];
  }

  async #send(messages: readonly ClaimedOutboxMessage[]): Promise<BatchOutcome> {
    const { tuner, recovery, options } = this.#lane;
    const began = performance.now();
    const outcome = await this.#sending().batch(messages);
    const ms = performance.now() - began;
    const unanswered = outcome.failed.length + outcome.inconclusive.length;
    recovery.noteBatch(outcome.checked && ms >= tuner.silenceMs && unanswered >= options.parallelism);
    if (!outcome.checked) tuner.noteCleanBatch(decided(outcome), ms);
    return outcome;
  }

  #sending(): Sending {
    const { publisher, tuner, recovery, options, settleOptions } = this.#lane;
    return new Sending({
      publisher,
      tuner,
      recovery,
      parallelism: options.parallelism,
      onFailedKey: settleOptions.onFailedKey,
      maxHops: options.maxHops,
      sliceMs: options.sliceMs,
      leftMs: () => this.#leftMs(),
      control: (sample, except) => this.#readOne({ sample, except }),
    });
  }

  async #settle(claimed: number, outcome: BatchOutcome, release = false): Promise<void> {
    const { store, settleOptions, telemetry, destination } = this.#lane;
    const { published, rejected } = outcome;
    const released = Math.max(0, claimed - decided(outcome));
    telemetry.count('Claimed', decided(outcome) + released, destination);
    telemetry.count('Published', published.length, destination);
    if (released > 0) telemetry.count('Released', released, destination);
    const failed = outcome.failed.map((each) => ({ ...each, retryInSeconds: this.#backoff(each.message) }));
    const leaseMs = release ? 0 : settleOptions.leaseMs;
    const extended = Deadline.in(trustMs(leaseMs));
    const result = await store.settle(
      this.#lease,
      { published, failed, rejected },
      { ...settleOptions, leaseMs },
    );
    this.#trusted = result.buckets.length === this.#lease.buckets.length ? extended : Deadline.in(0);
    this.#released = release;
    this.settled += result.settled.length;
    report(this.#lane, outcome, result);
    stepListener()?.(stepsOf(destination, published, failed, result));
  }

  /** A failed send may have arrived. A FIFO broker must see the retry while it can still drop it as a duplicate. */
  #backoff({ retryCount }: ClaimedOutboxMessage): number {
    const { retry } = this.#lane.options;
    const cap = this.#lane.publisher.limits.ordered ? defaults.orderedMaxRetrySeconds : retry.maxSeconds;
    return backoffSeconds(retryCount + 1, { ...retry, maxSeconds: Math.min(retry.maxSeconds, cap) });
  }

  #leftMs(): number {
    const { signal, deadline } = this.#lane;
    return signal.aborted ? 0 : Math.min(this.#trusted.remainingMs(), deadline.remainingMs());
  }
}

function decided({ published, failed, rejected }: BatchOutcome): number {
  return published.length + failed.length + rejected.length;
}

/** Keeps an early failure from being an unhandled rejection. Awaiting the promise still throws. */
function inBackground<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined);
  return promise;
}
