import type { ClaimedInboxMessage } from '../../store/store.ts';

/** Below the minimum, all types count as up to date. Above the maximum, all backlogs count alike. */
const MIN_BEHIND_MS = 5_000;
const MAX_BEHIND_MS = 120_000;
/** Messages arrive at random, so their pace is judged over at least this many, and over this much work. */
const SAMPLE_MESSAGES = 50;
const SAMPLE_MS = 10_000;
/** Arrivals that need more than this share of the slots are a bulk. They would not catch up even if they went first. */
const MAX_LOAD = 0.9;
/** An idle type may get a bulk next, so its first messages can count as this old. */
const IDLE_BEHIND_MS = 20_000;

/**
 * How far behind a type is: the age of the oldest message in its last claim. That is only a hint. If a writer's clock is
 * wrong, it changes the order of turns and nothing else. The times here are by `Date.now()`.
 */
export class Lag {
  #since = Date.now();
  /** When the type last had nothing due. */
  #caughtUpAt = 0;
  /** What it has claimed last since then. */
  #latest: 'keyed' | 'unkeyed' | undefined;
  #arrivals = new Arrivals();

  /**
   * Steady work can be as far behind as a bulk, as after an outage. With an even share it might never catch up. So the
   * more of the slots its arrivals need, the less it can count as behind. From half of them on, it counts as up to date.
   */
  get ms(): number {
    const mostMs = MAX_BEHIND_MS * (1 - 2 * this.#arrivals.load);
    return Math.max(Math.min(Date.now() - this.#since, mostMs), MIN_BEHIND_MS);
  }

  /** A poll or a delayed job is older than its wait. So a type is never further behind than since it last caught up. */
  noteClaim(messages: readonly ClaimedInboxMessage[], typicalMs: number, slots: number): void {
    const [oldest] = messages;
    if (oldest === undefined) return;
    this.#arrivals.noteClaim(messages, typicalMs, slots);
    const createdAt = Math.min(Date.parse(oldest.createdAt) || 0, Date.now());
    this.#since = Math.max(this.#caughtUpAt, createdAt);
    this.#latest = oldest.partitionKey === null ? 'unkeyed' : 'keyed';
  }

  /** Call it whenever the type has nothing to claim. */
  noteNothingDue(openTasks: number): void {
    // Any number of messages may wait behind a key that is running.
    if (this.#latest === 'keyed' && openTasks > 0) return;
    const now = Date.now();
    const wasIdle = this.#latest === undefined;
    this.#caughtUpAt = Math.max(this.#caughtUpAt, wasIdle ? now - IDLE_BEHIND_MS : now);
    this.#since = now;
    this.#latest = undefined;
    this.#arrivals = new Arrivals();
  }
}

/** Compares the work of the latest claimed messages with the time over which they arrived. */
class Arrivals {
  #workMs = 0;
  /** The time that the slots had meanwhile. */
  #slotMs = 0;
  #lastCreatedAt = Number.NaN;

  /** The share of the slots that they need. It is 0 for a bulk, and until it is known. */
  get load(): number {
    const load = this.#workMs / this.#slotMs;
    return load > 0 && load < MAX_LOAD ? load : 0;
  }

  noteClaim(messages: readonly ClaimedInboxMessage[], typicalMs: number, slots: number): void {
    const workMs = messages.length * typicalMs;
    const kept = Math.exp(-Math.min(messages.length / SAMPLE_MESSAGES, workMs / SAMPLE_MS));
    const newest = messages.findLast(({ waited }) => !waited);
    const createdAt = newest ? Date.parse(newest.createdAt) : this.#lastCreatedAt;
    const spanMs = createdAt - this.#lastCreatedAt || 0;
    this.#workMs = this.#workMs * kept + workMs;
    this.#slotMs = this.#slotMs * kept + spanMs * slots;
    this.#lastCreatedAt = createdAt;
  }
}
