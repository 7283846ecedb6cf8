/** Where a probe looks. Only the stored count of failures decides, because each probe may run in a new process. */
import { randomInt } from 'node:crypto';
import { bisect } from '../../core/bisect.ts';
import type { DriverRow } from '../../core/values.ts';

/**
 * Probes take the newest message, one in between and the front one in turn, so bad messages cannot hide the good ones.
 * The one in between is found by bisection and at random in turn, as in the relay.
 */
export function probeStart({ failures, lowest, highest }: DriverRow): string | undefined {
  const phase = Number(failures) % 3;
  if (phase === 0 || highest == null) return undefined;
  if (phase === 1) return String(highest);
  const step = Number(failures) % 2 === 0 ? Math.ceil(Number(failures) / 6) : randomInt(1, 2 ** 32);
  return bisect(String(lowest), String(highest), step);
}

/** Keyed and unkeyed messages take turns. The turns shift after six probes, so that each kind meets every start. */
export function probesKeysFirst(failures: number): boolean {
  return (failures + Math.floor(failures / 6)) % 2 === 1;
}
