/**
 * What a message has as its last error after `NotYet`. No column marks such a wait, so readers know it by this text.
 * It runs in the browser too: import nothing from Node.
 */
const START = /^Not yet \((wait \d+|in a batch) of \d+\): /;

/** The start of those texts, as a pattern for SQL's LIKE. */
export const NOT_YET_PATTERN = 'Not yet (% of %): %';

/** The reason of a message that now waits for the `times`-th time. */
export function notYetReason(times: number, maxTimes: number, reason: string): string {
  return `Not yet (wait ${times} of ${maxTimes}): ${reason}`;
}

/** The reason of a message that goes back because it, or another of its batch, is not ready. */
export function batchNotYetReason(size: number, reason: string): string {
  return `Not yet (in a batch of ${size}): ${reason}`;
}

/** True if a message's last error was written for a `NotYet`. Its last attempt then asked to wait, and did not fail. */
export function isNotYet(reason: string | null): boolean {
  return reason !== null && START.test(reason);
}
