import { AsyncLocalStorage } from 'node:async_hooks';
import { EventEmitter, once } from 'node:events';
import { Deadline, type Instant, instant, since } from '../../core/deadline.ts';
import { Shelter } from './shelter.ts';

const seats = new AsyncLocalStorage<Seat>();

/**
 * Lets a message that lost its lease run with nothing beside it. Each run has a `Quiet` of its own, and all the handlers
 * of a process share another. `stillness.ts` decides which of the two a message needs.
 *
 * | state    | who may claim                               | what ends it                                      |
 * |----------|---------------------------------------------|---------------------------------------------------|
 * | shared   | every seat                                  | a claim finds such a message                      |
 * | draining | the first seat in line, once the others end | the last seat in line has had its turn            |
 * | alone    | no seat                                     | the message's outcome is written                  |
 *
 * A kill leaves many such messages, and each wait for quiet takes as long as a neighbour's slowest job. So a seat's turn
 * lasts as long as it has waited, unless it runs out of such messages first.
 */
export class Quiet {
  /** The seats that gave such a message back, in order, each with the message's type. */
  readonly line = new Map<Seat, string>();
  readonly changes = new EventEmitter().setMaxListeners(0);
  readonly shelter = new Shelter();
  /** Claims that are sent, or whose outcomes are not written yet. */
  claims = 0;
  alone = false;
}

/** One handler function's place in a `Quiet`. On a host it lasts from run to run. */
export class Seat {
  readonly #quiet: Quiet;
  /** This seat's share of `Quiet.claims`. */
  #claims = 0;
  #hasClaimed = false;
  #inLineSince: Instant | undefined;
  /** Set once its turn in the line has begun. */
  #turn: Deadline | undefined;

  constructor(quiet = new Quiet()) {
    this.#quiet = quiet;
  }

  /** The seat that a host has given this run, or else one with no neighbours. */
  static current(): Seat {
    return seats.getStore() ?? new Seat();
  }

  get shelter(): Shelter {
    return this.#quiet.shelter;
  }

  /** The type that is to claim next, once no other claim is open. */
  get waitingType(): string | undefined {
    return this.#quiet.line.get(this);
  }

  get mayClaim(): boolean {
    const { line, claims, alone } = this.#quiet;
    const [first] = line.keys();
    return !alone && (first === undefined || (first === this && claims === this.#claims));
  }

  /** Call it before a claim is sent. */
  open(): void {
    this.#hasClaimed = true;
    this.#claims++;
    this.#quiet.claims++;
  }

  /**
   * Call it with each claim's answer. Returns false if its message must run alone and cannot yet. The seat then stands
   * in line, and the message must go back.
   */
  admit(messageType: string, alone: boolean): boolean {
    const crowded = alone && this.#quiet.claims > 1;
    if (crowded) this.#inLineSince ??= instant();
    else this.#quiet.alone = alone;
    if (crowded || (alone && this.#turnGoesOn())) this.#quiet.line.set(this, messageType);
    else this.leaveLine();
    return !crowded;
  }

  #turnGoesOn(): boolean {
    if (this.#inLineSince === undefined) return false;
    this.#turn ??= Deadline.in(since(this.#inLineSince));
    return this.#turn.remainingMs() > 0;
  }

  /** Call it once the claim's outcomes are written. */
  close(): void {
    this.#claims--;
    this.#quiet.claims--;
    this.#quiet.alone = false;
    this.#quiet.changes.emit('change');
  }

  leaveLine(): void {
    this.#inLineSince = undefined;
    this.#turn = undefined;
    if (this.#quiet.line.delete(this)) this.#quiet.changes.emit('change');
  }

  /**
   * Starts a run once this seat may claim. A run ends when it may not, so waiting never uses up a handler's time.
   * Resolves to true if the run may have ended for that reason.
   */
  async take(run: () => Promise<unknown>, stop: AbortSignal): Promise<boolean> {
    let keepsPlace = false;
    try {
      while (!this.mayClaim) await once(this.#quiet.changes, 'change', { signal: stop });
      this.#hasClaimed = false;
      await seats.run(this, run);
      keepsPlace = this.#hasClaimed;
    } finally {
      // A seat that does not use its turn would stop the others for good.
      if (!keepsPlace) this.leaveLine();
    }
    return this.#quiet.alone || this.#quiet.line.size > 0;
  }
}
