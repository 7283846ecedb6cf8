import { performance } from 'node:perf_hooks';
import type { Clock } from '../inbox/schedules/clock.ts';

/** A test runner's fake timers replace `Date` and the global `performance`, but not this one. */
function realNow(): number {
  return Math.round(performance.timeOrigin + performance.now());
}

/** The time by which a box's schedules go. It starts at the test's `Date`, and follows `advance` and a later faked `Date`. */
export class BoxClock implements Clock {
  #aheadMs = Date.now() - realNow();
  #isRunning = false;

  now(): number {
    return realNow() + this.aheadMs();
  }

  aheadMs(): number {
    this.#start();
    this.#aheadMs = Math.max(this.#aheadMs, Date.now() - realNow());
    return this.#aheadMs;
  }

  advance(seconds: number): void {
    this.#start();
    this.#aheadMs += seconds * 1000;
  }

  /** Until its first use, a test can still set `Date` back. */
  #start(): void {
    if (!this.#isRunning) this.#aheadMs = Math.min(this.#aheadMs, Date.now() - realNow());
    this.#isRunning = true;
  }
}
