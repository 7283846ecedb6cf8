import { Cron } from 'croner';
import { clampMs } from '../../shared/core/time-limit.ts';

/** An interval, or the six fields of an AWS cron expression. */
export type Timing = { readonly everyMs: number } | { readonly cron: string; readonly timezone: string };

/** Runs work on a schedule. It skips a tick while the previous one still runs. */
export class Schedule {
  readonly #cancel: () => void;
  #running: Promise<unknown> | undefined;

  constructor(timing: Timing, work: () => Promise<unknown>) {
    const tick = (): void => {
      this.#running ??= work()
        .catch(() => undefined)
        .finally(() => {
          this.#running = undefined;
        });
    };
    if ('everyMs' in timing) {
      const timer = setInterval(tick, clampMs(timing.everyMs));
      this.#cancel = () => clearInterval(timer);
    } else {
      const ticking = awsCron(timing.cron, timing.timezone).schedule(tick);
      this.#cancel = () => ticking.stop();
    }
  }

  /** Stops the schedule and waits for running work. */
  async stop(): Promise<void> {
    this.#cancel();
    await this.#running;
  }
}

/** AWS has no seconds field, counts Sunday as 1, and allows steps such as `0/15`. */
export function awsCron(fields: string, timezone: string): Cron {
  return new Cron(`0 ${fields.replaceAll('?', '*')}`, {
    timezone,
    alternativeWeekdays: true,
    sloppyRanges: true,
  });
}
