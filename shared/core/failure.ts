/**
 * The four kinds of failure. In the relay, the kind decides what happens to the message:
 *
 * | kind | counts as a retry | what happens |
 * |---|---|---|
 * | `unavailable` | no | the lane's breaker opens; the rows are not touched |
 * | `failed` | yes | exponential backoff with jitter |
 * | `rejected` | at once | Failed, with the reason |
 * | `interrupted` | no | released, due at once |
 *
 * A handler's failures have finer causes, each of one kind. `inbox/attempt/causes.ts` lists them.
 */
export type FailureKind = 'unavailable' | 'failed' | 'rejected' | 'interrupted';

/** Why an attempt did not succeed. */
export interface Failure {
  readonly kind: FailureKind;
  /** What happened, for the operator. It must not contain payloads or secrets. */
  readonly reason: string;
  /**
   * True if no message can have caused this outage (no connection, throttled, bad credentials). Otherwise the relay
   * tries other messages before it decides.
   */
  readonly laneWide?: boolean;
  /** The wait a handler asked for with `RetryAfter` or `Throttled`. */
  readonly retryAfterSeconds?: number;
}
