/** What a replaced payload leaves behind. It runs in the browser too: import nothing from Node. */

/**
 * Returns the repaired message's id from the note that `requeue --payload` left. It ignores the error after that
 * note, which may quote a sender's text.
 */
export function repairedIn(lastError: string | null): string | undefined {
  return lastError
    ?.split('\nLast error: ', 1)[0]
    ?.match(/\nRequeued as ([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})$/)?.[1];
}
