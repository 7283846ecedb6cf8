/** What a discard or a replaced payload leaves behind. It runs in the browser too: import nothing from Node. */

/** Splits a Discarded message's `lastError` into the operator's note, and the error that it had before. */
export function noteAndError(lastError: string | null): { note: string; error: string | null } {
  const [, note = '', error = null] = /^(.*?)(?:\nLast error: (.*))?$/s.exec(lastError ?? '') ?? [];
  return { note, error };
}

/**
 * Returns the repaired message's id from the note that `requeue --payload` left. It ignores the error after that
 * note, which may quote a sender's text.
 */
export function repairedIn(lastError: string | null): string | undefined {
  return noteAndError(lastError).note.match(/\nRequeued as ([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})$/)?.[1];
}
