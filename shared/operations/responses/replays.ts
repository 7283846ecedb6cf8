import type { DecisionResponse } from './changes.ts';
import type { Count } from './lanes.ts';

/** What an operator must know before a replay, or after it. It covers all pages. */
export interface ReplayNotice {
  /** The Processed messages that are selected. */
  readonly messages: number;
  /**
   * Before the replay: the keys in which a selected message is followed by one that is not selected. After it: the
   * keys in which such a later message has run before a replayed one.
   */
  readonly keysWithLater: Count;
  /** What will happen, or why nothing matches, in whole sentences. */
  readonly warnings: readonly string[];
}

/** The answer to `replay`. */
export interface ReplayResponse extends DecisionResponse {
  /** The selection's time range. A request that repeats it replays only what is left, and nothing twice. */
  readonly since: string | null;
  readonly until: string;
  /** On the first page of a dry run, and on the last page of a replay. */
  readonly notice?: ReplayNotice;
}
