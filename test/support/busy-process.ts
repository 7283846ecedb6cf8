import { setImmediate as nextTurn } from 'node:timers/promises';
import { Connection } from 'tedious';
import { onTestFinished, vi } from 'vitest';

/**
 * Until the test ends, SQL Server answers each request before the next turn of `setImmediate`, as it does for a busy
 * process. A real stall would make the outcome depend on the machine's speed.
 */
export function busyProcess(): { idle(): Promise<void> } {
  const requests = vi.spyOn(Connection.prototype, 'makeRequest');
  const due: (() => void)[] = [];
  let turning: Promise<void> | undefined;

  function awaitsAnswer(): boolean {
    const connections = requests.mock.contexts as Connection[];
    return connections.some(({ state }) => state.name === 'SentClientRequest');
  }

  async function turn(): Promise<void> {
    while (due.length > 0) {
      await Promise.all(due.splice(0).map((callback) => nextTurn().then(callback)));
      do await nextTurn();
      while (awaitsAnswer());
    }
    turning = undefined;
  }

  function schedule(callback: (...args: unknown[]) => void, ...args: unknown[]): void {
    due.push(() => callback(...args));
    turning ??= nextTurn().then(turn);
  }

  vi.stubGlobal('setImmediate', schedule);
  onTestFinished(() => {
    vi.unstubAllGlobals();
    requests.mockRestore();
  });
  return { idle: async () => await turning };
}

/** Waits for so many promise callbacks, and then for so many turns of the event loop. */
export async function pause(steps: number, turns = 0): Promise<void> {
  for (let step = 0; step < steps; step++) await undefined;
  for (let turn = 0; turn < turns; turn++) await new Promise((resolve) => setImmediate(resolve));
}
