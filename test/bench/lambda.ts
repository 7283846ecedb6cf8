/** Lambda gives CPU by memory, and a whole core at this size. */
const WHOLE_CORE_MB = 1_769;

/** The construct's default memory for each function. */
export const DEFAULT_MB = { producer: 512, relay: 512, ingest: 512, handler: 512 } as const;

/** How many instances the construct gives a backlog by default. The relay wakes no further ones. */
export const DEFAULT_INSTANCES = { relay: 1, ingest: 5, handler: 2 } as const;

/** The records that the construct lets an `sqsConsumer` handle at once. */
export const CONSUMER_SLOTS = 5;

export function coreShare(megabytes: number): number {
  return megabytes / WHOLE_CORE_MB;
}

/** Node's flags on Lambda. The first makes V8 refuse the compiled code that Node ships for its own modules. */
export function lambdaFlags(megabytes: number): string[] {
  return [
    '--expose-gc',
    `--max-semi-space-size=${Math.floor(megabytes / 20)}`,
    `--max-old-space-size=${Math.ceil(megabytes * 0.9)}`,
  ];
}
