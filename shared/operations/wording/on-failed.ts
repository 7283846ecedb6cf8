/** What an operator must know of `onFailed` before a requeue. It runs in the browser too: import nothing from Node. */
import { plural } from './format.ts';

/** `show` says this, and the doctor tells its reader to look for it. */
export const ON_FAILED_MISSED = 'onFailed did not complete';

/** @param count of the selected messages whose `onFailed` has completed */
export function onFailedNote(count: number): string | undefined {
  if (count === 0) return undefined;
  return `onFailed has already run for ${plural(count, 'message')}. A requeue does not undo what it did, such as a refund, and a new failure runs it again.`;
}
