import { type Deadline, type Instant, instant, since } from '../../core/deadline.ts';
import { defaults } from '../../core/defaults.ts';
import type { Telemetry } from '../../core/telemetry.ts';
import { Slots } from '../attempt/slots.ts';
import { LockLine } from './lock-waits.ts';
import type { Checkpoint } from './options.ts';
import { MAX_WAITING_PER_SLOT } from './pacing/claim-size.ts';
import { InvocationIsolation } from './suspects/isolation.ts';
import { Tally } from './tally.ts';

/** At a connection limit, claims fail while tasks pass. So an invocation is failing only if nothing has passed for this long. */
const FAILING_AFTER_MS = 15_000;
/** While no claim is possible, the ends of tasks are reported at most this often. */
const REPORT_EVERY_MS = 50;

/**
 * What the lanes of one invocation share: the slots, the time, the open claims, and the reasons to end early.
 *
 * | state         | new claims | new attempts | what begins it                             |
 * |---------------|------------|--------------|--------------------------------------------|
 * | running       | yes        | yes          | the start                                  |
 * | broken        | no         | yes          | `breakOff`: a claim or a store call threw  |
 * | database lost | no         | no           | `loseDatabase`                             |
 */
export class InvocationState {
  readonly tally: Tally;
  readonly slots: Slots;
  readonly isolation = new InvocationIsolation();
  readonly lockLine = new LockLine();
  /** Call it with the types of the messages that became due because an earlier message of their key has ended. */
  readonly onNextTypes: (types: readonly string[]) => void;
  /** When each open claim was sent, by its lease. The oldest is first. */
  readonly #openClaims = new Map<Deadline, Instant>();
  #fullMs = 0;
  #unavailable: string | undefined;
  #thrown: { readonly error: unknown } | undefined;
  #failingSince: Instant | undefined;
  #limited = false;
  #onChange: ((changed: true) => void) | undefined;
  #changedAt = 0;

  constructor(parallelism: number, telemetry: Telemetry, onNextTypes: InvocationState['onNextTypes']) {
    this.tally = new Tally(telemetry);
    this.slots = new Slots(parallelism, telemetry.logger);
    this.onNextTypes = onNextTypes;
  }

  /** Why the database cannot be used, if it is lost. */
  get unavailable(): string | undefined {
    return this.#unavailable;
  }

  /** True if a type has had to wait for its rate, or a handler threw `Throttled` or `NotYet`. */
  get limited(): boolean {
    return this.#limited;
  }

  /** True while a claim is under way, or has messages whose outcomes are not written yet. */
  get busy(): boolean {
    return this.#openClaims.size > 0;
  }

  /** True if only one claim is open, and no type has the turn to run further suspects. */
  get mayBeEnding(): boolean {
    return this.#openClaims.size === 1 && this.isolation.waitingType === undefined;
  }

  /** The age of the oldest open claim, or 0 without one. */
  get busyForMs(): number {
    const [sent] = this.#openClaims.values();
    return sent ? since(sent) : 0;
  }

  get allowsClaims(): boolean {
    return this.#unavailable === undefined && this.#thrown === undefined && this.isolation.mayClaim;
  }

  /** True if there is room for another claim: a slot is free, or fewer than `aheadBy` tasks wait for one. */
  hasRoom(aheadBy = 0): boolean {
    return this.slots.free > 0 || this.slots.waiting < aheadBy;
  }

  /** The time that the invocation's first message had. A new invocation would give a message no more. */
  get fullMs(): number {
    return this.#fullMs;
  }

  /**
   * Records the *full time*: the time that is left for the invocation's first message. A timeout uses up an attempt only
   * if the handler had nearly that much.
   *
   * Call it after each claim. If it were measured before a slow claim, no handler would get the full time, and one
   * that hangs would never fail. It is not updated after a wait for the rate, because a new invocation would offer
   * more.
   */
  noteTimeLeft(leftMs: number): void {
    if (this.tally.counts.claimed === 0 && !this.#limited) this.#fullMs = leftMs;
  }

  noteLimited(): void {
    this.#limited = true;
  }

  /** Call it when a claim, a survey or a task has succeeded. */
  notePassed(): void {
    this.#failingSince = undefined;
  }

  noteFailedClaim(): void {
    this.#failingSince ??= instant();
  }

  /** Call it before a claim is sent. */
  open(lease: Deadline): void {
    this.#openClaims.set(lease, instant());
    this.isolation.open();
  }

  close(lease: Deadline): void {
    this.#openClaims.delete(lease);
    this.isolation.close();
    this.changed();
  }

  /** Lets nothing more start. The first reason is the one that the invocation reports. */
  loseDatabase(reason: string): void {
    this.#unavailable ??= reason;
  }

  /**
   * Stops further claims after an error. Messages that are already claimed still run, and `end` then throws the
   * first such error.
   */
  breakOff(error: unknown): void {
    this.#thrown ??= { error };
  }

  checkpoint(): Checkpoint {
    const [oldest] = this.#openClaims.keys();
    const broken = this.#unavailable !== undefined || this.#thrown !== undefined;
    const refused = this.#failingSince !== undefined && since(this.#failingSince) > FAILING_AFTER_MS;
    return { failing: broken || refused, leftMs: oldest?.remainingMs() ?? Infinity };
  }

  /** Call it once no claim is open. */
  end(): void {
    if (this.#unavailable === undefined) this.slots.warnIfReduced();
    if (this.#thrown) throw this.#thrown.error;
  }

  /** Reports that a claim may be possible now, or that the invocation may be over. */
  changed(): void {
    this.#changedAt = performance.now();
    this.#onChange?.(true);
  }

  /** The same for the end of a task. A pass of the main loop after each quick task would add a tenth to its CPU time. */
  taskEnded(): void {
    const mayClaim = this.slots.waiting < MAX_WAITING_PER_SLOT * this.slots.size;
    if (mayClaim || performance.now() - this.#changedAt > REPORT_EVERY_MS) this.changed();
  }

  /** For a task that has to wait: other tasks and claims can have its slot meanwhile. */
  stepAside(wait: () => Promise<void>): Promise<void> {
    return this.slots.without(() => {
      this.changed();
      return wait();
    });
  }

  /** Resolves to true at the next change, or to false when it is time to poll. */
  nextChange(): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timer = setTimeout(resolve, defaults.pollSeconds * 1000, false);
    this.#onChange = resolve;
    return promise.finally(() => clearTimeout(timer));
  }
}
