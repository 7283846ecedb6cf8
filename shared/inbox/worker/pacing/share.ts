/**
 * A free slot goes to the type with the lowest
 *
 *     recent time in the slots × (how far behind it is)²
 *
 * So types that are equally far behind share the time evenly, and a type that keeps up goes before a backlog. No type
 * starves, because its time fades while it waits.
 */
import { Lag } from './lag.ts';

/** Time in the slots fades over this long. */
const MEMORY_MS = 10_000;
/** It fades towards this far below zero, and so reaches zero: after 11 s for a task of 1 s, and after 30 s for one of 10 s. */
const FORGIVEN_MS = 500;

/** The two factors of the rule for one type. A function keeps them from one invocation to the next. */
export class Share {
  readonly used = new SlotTime();
  readonly behind = new Lag();

  /** The lowest goes first. A task that has not ended counts as a typical one. */
  cost(openTasks: number, typicalMs: number): number {
    const openMs = openTasks * Math.min(typicalMs, MEMORY_MS);
    return (this.used.ms + openMs) * this.behind.ms ** 2;
  }
}

/** A type's recent time in the slots. */
class SlotTime {
  #ms = 0;
  /** By `performance.now()`. */
  #fadesFrom = performance.now();

  get ms(): number {
    const fadingMs = Math.max(0, performance.now() - this.#fadesFrom);
    return Math.max(0, (this.#ms + FORGIVEN_MS) * Math.exp(-fadingMs / MEMORY_MS) - FORGIVEN_MS);
  }

  /**
   * One long task among short ones counts for no more than the memory, so it does not cost its type many turns. But a
   * type whose tasks are all that long would then get more than its share. So their excess puts off the fading.
   */
  add(taskMs: number, typicalMs: number, slots: number): void {
    const excessMs = Math.max(0, Math.min(taskMs, typicalMs) - MEMORY_MS);
    this.#ms = this.ms + Math.min(taskMs, MEMORY_MS) + Math.min(excessMs, MEMORY_MS / 4);
    this.#fadesFrom = Math.max(this.#fadesFrom, performance.now()) + excessMs / slots;
  }
}
