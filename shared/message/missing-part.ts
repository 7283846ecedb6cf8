/** `String(event.id)` and template strings turn a missing value into a word, which many messages' ids then share. */

/** The word in an id that cannot be right. */
export function missingValueIn(id: string): string | undefined {
  return /^(?:undefined|null|NaN)$|\[object Object\]/.exec(id)?.[0];
}

/**
 * The word in an id that may be right, such as that of a user called "null". It counts as a mistake only once a
 * message with another payload has taken the id.
 */
export function missingPartIn(id: string): string | undefined {
  return /(?<![A-Za-z\d])(?:undefined|null|NaN)(?![A-Za-z\d])|\[object Object\]/.exec(id)?.[0];
}

/** Why a record does not run, if its id has such a word and is taken. */
export function sharedByMistake(word: string): string {
  return `its id has "${word}" as a part, and a different message has the same id. Build the id from fields that every message has`;
}
