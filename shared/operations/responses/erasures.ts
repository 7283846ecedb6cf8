import type { DecisionResponse } from './changes.ts';

/** A place where the search text stays. */
export interface Remainder {
  /** Null if the place is not a message. */
  readonly id: string | null;
  readonly reason: string;
}

/** A table that was not fully searched, so it may still hold matching data. */
export interface Unsearched {
  readonly table: string;
  readonly reason: string;
}

/** The answer to `erase`. The erasure is complete if no page has any `refused`, `remaining` or `unsearched`. */
export interface EraseResponse extends DecisionResponse {
  /** Selected messages that were erased before. They are in neither `changed` nor `refused`. */
  readonly alreadyErased: number;
  /** The lanes whose last error or throttle reason was erased, such as `inbox order.placed`. */
  readonly erasedLanes: readonly string[];
  readonly remaining: readonly Remainder[];
  readonly unsearched: readonly Unsearched[];
}
