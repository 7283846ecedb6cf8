import * as v from 'valibot';
import { parseObject } from '../../../message/envelope/json.ts';
import type { Rate, StoredStarts } from '../../store/store.ts';

/** Starts that count from `at`, in milliseconds by the database's clock. With an owner, they are only reserved. */
type Entry = readonly [at: number, count: number, owner: string];

const stored = v.object({
  max: v.number(),
  perSeconds: v.number(),
  entries: v.array(v.tuple([v.number(), v.number(), v.string()])),
});

/** Starts within the same fiftieth of a window share an entry. That bounds the log, and costs at most 2 % of the rate. */
const SLICES = 50;

/**
 * Records when one type's messages started during the last window of its `rate`. All of the type's workers share
 * this log. A token bucket would be smaller, but can let twice the limit through in one window.
 *
 * Besides real starts, the log has two kinds of entry that belong to one worker:
 *
 * - A *reservation* covers claimed messages. It is dated at the last moment at which they may start, so the limit
 *   holds even if the worker dies. Normally the worker replaces it with the real starts.
 * - An *option* keeps starts free during a claim. No message starts under it, so it stops counting when it expires.
 */
export class StartLog {
  readonly rate: Rate;
  readonly #nowMs: number;
  #entries: Entry[];

  constructor({ log, nowMs }: StoredStarts, rate: Rate) {
    this.rate = rate;
    this.#nowMs = nowMs;
    this.#entries = (parse(log)?.entries ?? []).filter(([at]) => at + this.#windowMs > nowMs);
  }

  /** Reads the log with the rate that is stored in it. Returns undefined if the type has no rate. */
  static asWritten(starts: StoredStarts): StartLog | undefined {
    const found = parse(starts.log);
    return found && new StartLog(starts, { max: found.max, perSeconds: found.perSeconds });
  }

  /** Starts and reservations in the last window. */
  get used(): number {
    return this.#entries.reduce((sum, [, count]) => sum + count, 0);
  }

  get #windowMs(): number {
    return this.rate.perSeconds * 1000;
  }

  /** Adds one start. If its slice of the window has an entry, they merge under the later time, so none expires early. */
  record(at: number): void {
    const slice = (ms: number) => Math.floor((ms * SLICES) / this.#windowMs);
    const sameSlice = this.#entries.find(([time, , owner]) => !owner && slice(time) === slice(at));
    const [latest, count] = sameSlice ?? [at, 0];
    this.#entries = this.#entries.filter((entry) => entry !== sameSlice);
    this.#entries.push([Math.max(latest, Math.ceil(at)), count + 1, '']);
  }

  /** Moves every entry that is dated more than `aheadMs` from now back to that time. Returns true if there was one. */
  limitAhead(aheadMs: number): boolean {
    const latest = Math.ceil(this.#nowMs + aheadMs);
    const found = this.#entries.some(([at]) => at > latest);
    this.#entries = this.#entries.map(([at, count, owner]) => [Math.min(at, latest), count, owner]);
    return found;
  }

  /** Replaces the owner's reservation. Returns its new size, which is `wanted` or what is free. */
  reserve(owner: string, wanted: number, forMs: number): number {
    this.#entries = this.#entries.filter(([, , other]) => other !== owner);
    return this.#take(owner, wanted, forMs);
  }

  /** Adds an option on up to `wanted` free starts, until `forMs` from now or the owner's next reservation. Returns its size. */
  option(owner: string, wanted: number, forMs: number): number {
    // Every entry counts for one window after its time, so date this one back by a window to make it expire after
    // `forMs`. A reader of the log then needs no knowledge of options.
    return this.#take(owner, wanted, forMs - this.#windowMs);
  }

  #take(owner: string, wanted: number, afterMs: number): number {
    const count = Math.max(0, Math.min(wanted, this.rate.max - this.used));
    if (count > 0) this.#entries.push([Math.ceil(this.#nowMs + afterMs), count, owner]);
    return count;
  }

  /** Milliseconds until a start may be free, if the reservations are used right now. */
  waitMs(): number {
    let { used } = this;
    let freeAt = this.#nowMs;
    for (const [at, count] of this.#entries.toSorted(([a], [b]) => a - b)) {
      if (used < this.rate.max) break;
      used -= count;
      freeAt = Math.min(at, this.#nowMs) + this.#windowMs;
    }
    return freeAt - this.#nowMs;
  }

  /** The text to store. `agedMs` moves every entry into the past, for tests that cannot wait. */
  text(agedMs = 0): string {
    const { max, perSeconds } = this.rate;
    const entries = this.#entries.map(([at, ...rest]) => [at - agedMs, ...rest]);
    return JSON.stringify({ max, perSeconds, entries });
  }
}

/** An unreadable log counts as empty. An error here would stop its type for ever. */
function parse(log: string | null) {
  const { success, output } = v.safeParse(stored, parseObject(log ?? ''));
  return success ? output : undefined;
}
