import { setTimeout as sleep } from 'node:timers/promises';

const ATTEMPTS = 40;
const PAUSE_STEP_MS = 25;

/**
 * Sets a login or a database up again if another session got in its way. A lock would not be enough, because
 * the application's own migrations would not take it.
 */
export async function retryLostRace<T>(
  setUp: () => Promise<T>,
  lostRace: (error: unknown) => boolean,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await setUp();
    } catch (error) {
      if (attempt === ATTEMPTS || !lostRace(error)) throw error;
      // All losers fail when the winner commits. Without a random pause, they would meet again.
      await sleep(Math.random() * attempt * PAUSE_STEP_MS);
    }
  }
}
