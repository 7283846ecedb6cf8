import type { InvocationState } from '../invocation-state.ts';
import { POLL_MS } from '../wakes/due-tracker.ts';
import type { WindDown } from './wind-down.ts';

/**
 * What a lane does when its turn comes. With `wait`, it needs running messages to end first, and keeps the turn
 * meanwhile, so that the lanes behind it cannot take every slot that becomes free.
 */
export type Intent = 'claim' | 'wait' | 'pass';

/** What the main loop gives turns to: each lane, and the survey of them all. */
export interface TurnTaker {
  /** True if messages are probably due. */
  readonly hasWork: boolean;
  /** True if it has work that it could still do in this invocation. */
  readonly keepsInvocationGoing: boolean;
  /** The lowest goes first. `share.ts` has the rule. */
  readonly cost: number;
  readonly waitsToRunAlone?: boolean;
  /** True if it has no task only because of its `rate`, and needs a slot in a moment. */
  readonly waitsForRate?: boolean;
  readonly typicalMs?: number;
  intent(windDown: WindDown): Intent;
}

/** The turns of one invocation. */
export class Turns<Taker extends TurnTaker> {
  /** Each with the invocation's count of claimed messages at its last turn. Their order decides between equal costs. */
  readonly #queue: Map<Taker, number | undefined>;
  readonly #invocation: Pick<InvocationState, 'tally' | 'slots'>;

  constructor(takers: readonly Taker[], invocation: Pick<InvocationState, 'tally' | 'slots'>) {
    this.#queue = new Map(takers.map((taker) => [taker, undefined]));
    this.#invocation = invocation;
  }

  /** Returns the one that claims now, if any, and moves it to the back of the queue. It must leave `kept` free slots to others. */
  take(windDown: WindDown): { readonly taker: Taker; readonly kept: number } | undefined {
    const all = [...this.#queue.keys()];
    // A turn that only met the rate was not in vain.
    for (const each of all) if (each.waitsForRate) this.#queue.set(each, undefined);
    const waiting = all.filter((each) => each.intent(windDown) !== 'pass');
    const [next] = waiting.sort((one, other) => this.#placeOf(one) - this.#placeOf(other));
    if (next?.intent(windDown) !== 'claim') return undefined;
    const kept = all.some((each) => this.#leavesSlot(next, each)) ? 1 : 0;
    if (kept > 0 && this.#invocation.slots.free <= kept) return undefined;
    this.#queue.delete(next);
    this.#queue.set(next, this.#invocation.tally.counts.claimed);
    return { taker: next, kept };
  }

  /** One whose last turn took nothing is last until another has claimed, because a slow answer can make it due again at once. */
  #placeOf(taker: Taker): number {
    if (taker.waitsToRunAlone) return -1;
    return this.#queue.get(taker) === this.#invocation.tally.counts.claimed ? Number.MAX_VALUE : taker.cost;
  }

  /** A type that would be first but for its `rate` keeps a slot, unless the other's tasks are so quick that one is soon free. */
  #leavesSlot(taker: Taker, to: TurnTaker): boolean {
    if (!to.waitsForRate || to.cost > this.#placeOf(taker)) return false;
    return (taker.typicalMs ?? 0) > this.#invocation.slots.size * POLL_MS;
  }
}
