import { AsyncLocalStorage } from 'node:async_hooks';
import { EventEmitter, once } from 'node:events';
import { Deadline, type Instant, instant, since } from '../../../core/deadline.ts';
import { AtMostOnceGuard } from './at-most-once-guard.ts';

const currentMember = new AsyncLocalStorage<GroupMember>();

/**
 * The handlers that must all stop claiming while one of them runs a suspect. `isolation.ts` explains why. A group
 * works like a read-write lock in memory: ordinary claims share it, and the claim of a suspect needs it alone.
 *
 * | state    | who may claim                                            | what ends it                             |
 * |----------|----------------------------------------------------------|------------------------------------------|
 * | shared   | every member                                             | a claim returns a suspect                |
 * | draining | the first member in line, once the others' claims close  | the last member in line has had its turn |
 * | alone    | no member                                                | the suspect's outcome is written         |
 *
 * A crash leaves many suspects, and each drain takes as long as the slowest running task. To avoid one drain for
 * each suspect, a member keeps its turn for as long as it had to wait, or until it claims no more suspects.
 */
export class IsolationGroup {
  /** The members that released a suspect and wait to run it alone, in order, each with the suspect's message type. */
  readonly line = new Map<GroupMember, string>();
  readonly changes = new EventEmitter().setMaxListeners(0);
  readonly atMostOnceGuard = new AtMostOnceGuard();
  /** Claims that are sent, or whose outcomes are not written yet. */
  claims = 0;
  alone = false;
}

/** One handler function's membership of an `IsolationGroup`. A host keeps the same member from one invocation to the next. */
export class GroupMember {
  readonly #group: IsolationGroup;
  /** This member's share of `IsolationGroup.claims`. */
  #claims = 0;
  #hasClaimed = false;
  #inLineSince: Instant | undefined;
  /** When this member's turn ends. Undefined until the turn has begun. */
  #turnEnds: Deadline | undefined;

  constructor(group = new IsolationGroup()) {
    this.#group = group;
  }

  /** Returns the member that a host has given this invocation. On Lambda, returns the only member of a new group. */
  static current(): GroupMember {
    return currentMember.getStore() ?? new GroupMember();
  }

  get atMostOnceGuard(): AtMostOnceGuard {
    return this.#group.atMostOnceGuard;
  }

  /** The type of the suspect that this member waits to run. That type claims next, once no other claim is open. */
  get waitingType(): string | undefined {
    return this.#group.line.get(this);
  }

  get mayClaim(): boolean {
    const { line, claims, alone } = this.#group;
    const [first] = line.keys();
    return !alone && (first === undefined || (first === this && claims === this.#claims));
  }

  /** Call it before a claim is sent. */
  open(): void {
    this.#hasClaimed = true;
    this.#claims++;
    this.#group.claims++;
  }

  /**
   * Call it with each claim's result. Returns false if the message must run alone while other claims are open. The
   * member then joins the line, and the caller must release the message.
   */
  admit(messageType: string, alone: boolean): boolean {
    const crowded = alone && this.#group.claims > 1;
    if (crowded) this.#inLineSince ??= instant();
    else this.#group.alone = alone;
    if (crowded || (alone && this.#turnGoesOn())) this.#group.line.set(this, messageType);
    else this.leaveLine();
    return !crowded;
  }

  #turnGoesOn(): boolean {
    if (this.#inLineSince === undefined) return false;
    this.#turnEnds ??= Deadline.in(since(this.#inLineSince));
    return this.#turnEnds.remainingMs() > 0;
  }

  /** Call it once the claim's outcomes are written. */
  close(): void {
    this.#claims--;
    this.#group.claims--;
    this.#group.alone = false;
    this.#group.changes.emit('change');
  }

  leaveLine(): void {
    this.#inLineSince = undefined;
    this.#turnEnds = undefined;
    if (this.#group.line.delete(this)) this.#group.changes.emit('change');
  }

  /**
   * Waits until this member may claim, and then starts an invocation. An invocation ends when its member may no longer
   * claim, so the waiting happens here and never uses up a handler's time. Resolves to true if a suspect may have ended
   * the invocation early.
   */
  async runInTurn(run: () => Promise<unknown>, stop: AbortSignal): Promise<boolean> {
    let keepsPlace = false;
    try {
      while (!this.mayClaim) await once(this.#group.changes, 'change', { signal: stop });
      this.#hasClaimed = false;
      await currentMember.run(this, run);
      keepsPlace = this.#hasClaimed;
    } finally {
      // A member that stays in line without claiming would block the others for ever.
      if (!keepsPlace) this.leaveLine();
    }
    return this.#group.alone || this.#group.line.size > 0;
  }
}
