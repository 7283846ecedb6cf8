/** The machine's monotonic clock. Unlike `performance.now()`, it is the same in every process. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** When the message with the number `n` reached its handler or its broker. */
export interface Arrival {
  readonly n: number;
  readonly atMs: number;
}
