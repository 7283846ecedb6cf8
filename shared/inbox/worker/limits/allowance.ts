import { randomUUID } from 'node:crypto';
import { Deadline } from '../../../core/deadline.ts';
import type { OnOwners } from '../../../core/owners.ts';
import type {
  ClaimedInboxMessage,
  ClaimRequest,
  ClaimResult,
  FullInboxStore,
  InboxLane,
  Rate,
} from '../../store/store.ts';
import { StartLog } from './start-log.ts';

type Store = Pick<FullInboxStore, 'claim' | 'readStarts' | 'swapStarts'>;

/** How long a reservation stays valid. If its worker dies, it counts against the rate for one more window. */
export const RESERVE_MS = 5_000;
/**
 * No worker dates an entry this far ahead, so the database's clock has stepped back since. Unless it is redated, such
 * an entry counts until the clock has caught up.
 */
const MAX_AHEAD_MS = 2 * RESERVE_MS;
/**
 * How often to try the log's compare-and-swap. A try fails only if another worker has just written the log, so the
 * type still makes progress if this worker gives up.
 */
const SWAP_TRIES = 10;

/**
 * Keeps one invocation within its type's `rate`. A *start* is one message that is passed to the handler. All workers count
 * their starts in a shared `StartLog`, in three steps:
 *
 * 1. Before a claim, the invocation takes an *option*, which keeps some starts free while the claim is under way.
 * 2. After the claim, it *reserves* one start for each message that it got.
 * 3. Once the handler has been called, it replaces the reservation with the real times of the starts.
 *
 * Starts that the invocation does not need are freed at once. So a worker that dies uses up only the starts of the
 * messages that it had claimed.
 */
export class Allowance {
  readonly #store: Store;
  readonly #lane: InboxLane;
  readonly #rate: Rate;
  readonly #owner = randomUUID();
  /** Claimed messages that may still start. */
  readonly #unstarted = new Set<ClaimedInboxMessage>();
  /** Starts that the log does not have yet, by `performance.now()`. */
  readonly #unsaved: number[] = [];
  /** The limit of the claim that is under way. */
  #claiming = 0;
  /** What is left of the reservation. Undefined until the log has been written once. */
  #reserved: { count: number; readonly until: Deadline } | undefined;
  /** How many further starts the log keeps free for a claim. */
  #option = 0;
  #syncs: Promise<unknown> = Promise.resolve();
  #granted = 0;
  #waitMs = 0;

  constructor(store: Store, lane: InboxLane, rate: Rate) {
    this.#store = store;
    this.#lane = lane;
    this.#rate = rate;
  }

  /** How many messages the rate allowed the last claim to take. */
  get granted(): number {
    return this.#granted;
  }

  /** After a claim that got no start: how long until one may be free. */
  get waitMs(): number {
    return this.#waitMs;
  }

  /** Claims as many of the requested messages as may start now. Undefined if none may. */
  async claim({ limit, ...request }: ClaimRequest, onOwners?: OnOwners): Promise<ClaimResult | undefined> {
    try {
      this.#claiming = limit;
      await this.#sync();
      this.#granted = this.#option;
      this.#claiming = this.#granted;
      if (this.#granted === 0) return undefined;
      const result = await this.#store.claim({ ...request, limit: this.#granted }, onOwners);
      this.#claiming = 0;
      await this.#reserve(result.messages);
      return result;
    } finally {
      this.#claiming = 0;
      this.#tidy();
    }
  }

  /**
   * Reserves another start for messages that run a second time, as in the halves of a failed batch. Returns false
   * if the rate has no room for them.
   */
  async cover(messages: readonly ClaimedInboxMessage[]): Promise<boolean> {
    const started = messages.filter((message) => !this.#unstarted.has(message));
    if (started.length === 0) return true;
    await this.#reserve(started);
    if (this.#left() >= this.#unstarted.size) return true;
    this.forget(started);
    return false;
  }

  /**
   * Counts these messages' starts. Call it right before the handler. A rerun after a deadlock does not count again.
   * Resolves to false if the reservation has expired and could not be renewed.
   */
  async start(messages: readonly ClaimedInboxMessage[]): Promise<boolean> {
    const fresh = messages.filter((message) => this.#unstarted.has(message));
    if (this.#left() < fresh.length) await this.#sync().catch(() => undefined);
    if (this.#left() < fresh.length) return false;
    if (this.#reserved) this.#reserved.count -= fresh.length;
    this.#unsaved.push(...fresh.map(() => performance.now()));
    this.forget(fresh);
    return true;
  }

  /** Call it for messages that will not start any more. */
  forget(messages: readonly ClaimedInboxMessage[]): void {
    const known = messages.filter((message) => this.#unstarted.delete(message));
    if (known.length > 0 && this.#unstarted.size === 0) this.#tidy();
  }

  /** Resolves once the log has everything so far. Never rejects. */
  async saved(): Promise<void> {
    await this.#syncs;
  }

  /** Reserves a start for each message. It ignores a failed write, because `start` tries again. */
  async #reserve(messages: readonly ClaimedInboxMessage[]): Promise<void> {
    for (const message of messages) this.#unstarted.add(message);
    if (this.#left() < this.#unstarted.size) await this.#sync().catch(() => undefined);
  }

  #left(): number {
    return this.#reserved && this.#reserved.until.remainingMs() > 0 ? this.#reserved.count : 0;
  }

  /**
   * Saves the starts and frees unused reservations, in the background. If that fails, the stored reservation still
   * counts in place of those starts, so the rate holds.
   */
  #tidy(): void {
    const needed = () =>
      this.#unsaved.length > 0 || this.#left() > this.#unstarted.size || this.#option > this.#claiming;
    this.#syncs = this.#syncs.then(() => (needed() ? this.#exchange() : undefined)).catch(() => undefined);
  }

  #sync(): Promise<void> {
    const sync = this.#syncs.then(() => this.#exchange());
    this.#syncs = sync.catch(() => undefined);
    return sync;
  }

  /** Saves the starts so far, reserves one for each claimed message, and takes an option for the claim under way. */
  async #exchange(): Promise<void> {
    for (let tries = 0; tries < SWAP_TRIES; tries++) {
      // Read our clock before the database reads its own. Any error then dates a start too late, never too early,
      // and our copy of the reservation expires before the stored one.
      const [asked, until] = [performance.now(), Deadline.in(RESERVE_MS)];
      const stored = await this.#store.readStarts(this.#lane);
      const log = new StartLog(stored, this.#rate);
      const redated = log.limitAhead(MAX_AHEAD_MS);
      const saving = this.#unsaved.length;
      for (const at of this.#unsaved) log.record(stored.nowMs + at - asked);
      const count = log.reserve(this.#owner, this.#unstarted.size, RESERVE_MS);
      const option = log.option(this.#owner, this.#claiming, RESERVE_MS);
      this.#waitMs = log.waitMs();
      // Skip a write that would change nothing, except the first: it tells operators that the type has a handler,
      // and what its rate is.
      if (!redated && count + option + saving + this.#option === 0 && this.#reserved?.count === 0) return;
      if (!(await this.#store.swapStarts(this.#lane, stored.log, log.text()))) continue;
      this.#unsaved.splice(0, saving);
      this.#option = option;
      this.#reserved = { count: Math.max(0, count - this.#unsaved.length), until };
      return;
    }
  }
}

/** Seconds until the type's rate lets a message start. */
export async function secondsToNextStart(store: Store, lane: InboxLane, rate: Rate): Promise<number> {
  return new StartLog(await store.readStarts(lane), rate).waitMs() / 1000;
}
