import { setTimeout as sleep } from 'node:timers/promises';

/** Polls every 20 ms until a condition holds. On timeout, it fails with the last value. */
export async function until<T>(
  look: () => Promise<T> | T,
  holds: (value: T) => boolean,
  ms = 60_000,
): Promise<T> {
  // A test may have stopped or moved the other clocks.
  const end = process.uptime() + ms / 1000;
  for (;;) {
    const value = await look();
    if (holds(value)) return value;
    if (process.uptime() > end) throw new Error(`still not so after ${ms} ms: ${JSON.stringify(value)}`);
    await sleep(20);
  }
}
