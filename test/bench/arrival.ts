import { hash } from 'node:crypto';

/** The machine's monotonic clock. Unlike `performance.now()`, it is the same in every process. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** When the message with the number `n` reached its handler or its broker. */
export interface Arrival {
  readonly n: number;
  readonly atMs: number;
}

/** A number from 0 up to 1, which looks random and depends only on the seed. */
export function uniform(seed: string): number {
  return hash('sha256', seed, 'buffer').readUInt32BE() / 2 ** 32;
}

/** The times of a Poisson process, in whole milliseconds. They are the same in every run. */
export function poissonMs(perSecond: number, count: number): number[] {
  let ms = 0;
  return Array.from({ length: count }, (_, n) => {
    ms -= (Math.log(1 - uniform(`${perSecond} ${n}`)) * 1000) / perSecond;
    return Math.round(ms);
  });
}
