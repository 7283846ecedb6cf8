import { setTimeout as sleep } from 'node:timers/promises';
import type { ClaimedInboxMessage } from '../store/store.ts';
import type { InvocationIsolation } from './suspects/isolation.ts';
import { byKey, type Task } from './tasks.ts';

/** A first try holds other keys, or other keys wait behind it. So it only finds out whether its own are free. */
const FIRST_TRY_MS = 10;
/** This ends before PostgreSQL looks for a deadlock, so the request that has the lock is never the victim. */
const QUEUE_MS = 500;

/** The turns of an invocation's tasks that queue for a lock. A rest lies between any two, or they could fill every slot. */
export class LockLine {
  #free = Promise.resolve();

  /** Resolves when the caller may queue once. A task that may not go on passes through without a wait. */
  join(mayGoOn: () => boolean): Promise<void> {
    const pass = async (): Promise<void> => (mayGoOn() ? await sleep(QUEUE_MS) : undefined);
    const rested = this.#free.then(pass);
    this.#free = rested.then(pass);
    return rested;
  }
}

/** The parts of an `InvocationState` that the waits use. That class has the line, so this file cannot import it. */
interface InvocationView {
  readonly lockLine: LockLine;
  readonly isolation: Pick<InvocationIsolation, 'mayClaim' | 'waitingType'>;
  stepAside(wait: () => Promise<void>): Promise<void>;
}

/**
 * How a task of schedules waits for keys that open requests have locked.
 *
 * A batch that meets a lock falls apart, and each key gets a first try of its own. Those that are locked go last. They
 * then queue for their locks, one at a time, and leave the slot to other tasks between two tries.
 *
 * `SKIP LOCKED` could not sort them, because it does not see a key that an open request has made. Nor can they be
 * released, because a save locks the row that a release writes.
 */
export class LockWaits {
  readonly #invocation: InvocationView;
  readonly #locked = new Set<ClaimedInboxMessage>();

  constructor(invocation: InvocationView) {
    this.#invocation = invocation;
  }

  /** How long an attempt of the part may wait for each lock. */
  limitMs([first]: Task, leftMs: number): number {
    return Math.min(this.#locked.has(first) ? QUEUE_MS : FIRST_TRY_MS, leftMs / 10);
  }

  /** True if the part is locked while a suspect needs to run alone. It must go back, or nothing else could be claimed. */
  holdsUpSuspect([first]: Task): boolean {
    const { mayClaim, waitingType } = this.#invocation.isolation;
    return this.#locked.has(first) && (!mayClaim || waitingType !== undefined);
  }

  /** Call it when the part has waited in vain. Returns the parts that take its place, behind all others. */
  async afterTimeout(part: Task, mayGoOn: () => boolean): Promise<Task[]> {
    const parts = byKey(part);
    if (parts.length > 1) return parts;
    const invocation = this.#invocation;
    if (this.#locked.has(part[0])) await invocation.stepAside(() => invocation.lockLine.join(mayGoOn));
    this.#locked.add(part[0]);
    return parts;
  }
}
