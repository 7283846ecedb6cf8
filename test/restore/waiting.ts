import { setTimeout as sleep } from 'node:timers/promises';

const PATIENCE_MS = 180_000;

/** Waits for a condition. It does not read `Date.now()`, which the guide's `sleep` moves. */
export async function eventually(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const end = performance.now() + PATIENCE_MS;
  while (!(await holds())) {
    if (performance.now() > end) throw new Error(`Gave up waiting until ${what}`);
    await sleep(250);
  }
}

/** Repeats work, as a schedule does, also if it fails. The result stops it, and waits for the last run. */
export function repeat(work: () => Promise<unknown>, everyMs: number): () => Promise<void> {
  let stopped = false;
  const running = (async () => {
    while (!stopped) {
      await work().catch(() => undefined);
      await sleep(everyMs);
    }
  })();
  return () => {
    stopped = true;
    return running;
  };
}
