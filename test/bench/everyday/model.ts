/** Everything that takes time on the virtual clock, in milliseconds. Computing takes none. */
export const MODEL = {
  roundTripMs: 1,
  /** A call to SQS. What it sends becomes visible when it returns. */
  queueCallMs: 10,
  /** From a visible message to its invocation. */
  triggerMs: 20,
  /** A trigger starts with up to five invocations at once. While messages wait, it adds 300 a minute. */
  firstInvocations: 5,
  rampMs: 200,
} as const;
