/**
 * Which of a function's types gets a free slot. They are asked in this order:
 *
 * 1. A type that waits to run a suspect alone.
 * 2. A type that has not claimed in this run, or has been passed over for too long. The survey stands here too.
 * 3. A type that keeps up: it recently had nothing due while another one claimed. So steady work goes before a bulk.
 * 4. A type with a backlog.
 *
 * Within 3 and 4, the type with the fewest jobs is first, and then the one that has used the slots least. So backlogs
 * share the slots evenly, however long their jobs are.
 */
import { Deadline } from '../../core/deadline.ts';
import type { LaneState } from './lane-state.ts';
import type { Remembered } from './remembered.ts';

/**
 * What a lane does when its turn comes. With `wait`, it needs running messages to end first, and keeps the turn
 * meanwhile, so that the lanes behind it cannot take every slot that becomes free.
 */
export type Turn = 'claim' | 'wait' | 'pass';

/** What the main loop gives turns to: each lane, and the survey of them all. */
export interface TurnTaker {
  /** True if messages are probably due. */
  readonly hasWork: boolean;
  /** True if it has work that it could still do in this run. */
  readonly keepsRunGoing: boolean;
  readonly waitsToRunAlone: boolean;
  /** The survey has none, because it takes no slot. */
  readonly share?: Share;
  turn(): Turn;
  /** Never rejects. */
  claim(): Promise<void>;
  close(): Promise<void>;
}

/** A type is passed over for at most this long, or for as long as one of its jobs takes if that is more. */
const PATIENCE_MS = 10_000;
const KEEPS_UP_MS = 20_000;
/** Time in the slots counts in steps of this size, so types with quick jobs simply alternate. */
const STEP_MS = 10_000;

/** The lowest goes first. Each number decides only if those before it are equal. */
type Place = readonly [group: number, jobs: number, usedSteps: number];

const ALONE: Place = [1, 0, 0];
const OVERDUE: Place = [2, 0, 0];

/** What one type has had of the slots. */
export class Share {
  readonly #lane: Pick<LaneState, 'supply' | 'durations'>;
  readonly #remembered: Remembered;
  #patience: Deadline | undefined = Deadline.in(0);

  constructor(lane: Pick<LaneState, 'supply' | 'durations'>, remembered: Remembered) {
    this.#lane = lane;
    this.#remembered = remembered;
  }

  get place(): Place {
    if (this.#patience && this.#patience.remainingMs() <= 0) return OVERDUE;
    const keepsUp = (this.#remembered.keepsUp?.remainingMs() ?? 0) > 0;
    return [keepsUp ? 3 : 4, this.#lane.supply.jobs, Math.floor(this.#lane.durations.usedMs / STEP_MS)];
  }

  /** Call it whenever a type gets a turn. */
  noteTurn(taker: Share): void {
    const { supply, durations } = this.#lane;
    if (taker === this) this.#patience = undefined;
    else if (supply.wantsClaim) this.#patience ??= Deadline.in(Math.max(PATIENCE_MS, durations.typicalMs));
    else this.#remembered.keepsUp = Deadline.in(KEEPS_UP_MS);
  }
}

/** Returns the lane that claims now, if any. It moves to the back of the queue, which decides between equal places. */
export function takeTurn(queue: TurnTaker[]): TurnTaker | undefined {
  const [next] = queue.filter((each) => each.turn() !== 'pass').sort(byPlace);
  if (next?.turn() !== 'claim') return undefined;
  queue.push(...queue.splice(queue.indexOf(next), 1));
  if (next.share) for (const { share } of queue) share?.noteTurn(next.share);
  return next;
}

function byPlace(one: TurnTaker, other: TurnTaker): number {
  const [a, b] = [placeOf(one), placeOf(other)];
  return a[0] - b[0] || a[1] - b[1] || a[2] - b[2];
}

function placeOf({ waitsToRunAlone, share }: TurnTaker): Place {
  return waitsToRunAlone ? ALONE : (share?.place ?? OVERDUE);
}
