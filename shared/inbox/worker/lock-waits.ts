import type { ClaimedInboxMessage } from '../store/store.ts';
import type { InvocationState } from './invocation-state.ts';
import { byKey, type Task } from './tasks.ts';

/** A first try holds other keys, or other keys wait behind it. So it only finds out whether its own are free. */
const FIRST_TRY_MS = 10;
/** This ends before PostgreSQL looks for a deadlock, so the request that has the lock is never the victim. */
const QUEUE_MS = 500;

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
  readonly #invocation: Pick<InvocationState, 'stepAside'>;
  readonly #locked = new Set<ClaimedInboxMessage>();

  constructor(invocation: Pick<InvocationState, 'stepAside'>) {
    this.#invocation = invocation;
  }

  /** How long an attempt of the part may wait for each lock. */
  limitMs([first]: Task, leftMs: number): number {
    return Math.min(this.#locked.has(first) ? QUEUE_MS : FIRST_TRY_MS, leftMs / 10);
  }

  /** Call it when the part has waited in vain. Returns the parts that take its place, behind all others. */
  async afterTimeout(part: Task): Promise<Task[]> {
    const parts = byKey(part);
    if (parts.length > 1) return parts;
    if (this.#locked.has(part[0])) await this.#invocation.stepAside(QUEUE_MS);
    this.#locked.add(part[0]);
    return parts;
  }
}
