import { createHash } from 'node:crypto';
import { inject } from 'vitest';
import { isDeep } from '../support/depth.ts';

const SEED = 1;

/** All cases, except on SQL Server, where only a few run unless the run is deep. */
export function sample<Case>(cases: readonly Case[], size: number): readonly Case[] {
  if (inject('engine') === 'postgres' || isDeep) return cases;
  const lot = (one: Case) =>
    createHash('sha256')
      .update(`${SEED} ${cases.indexOf(one)}`)
      .digest('hex');
  return cases.toSorted((one, other) => lot(one).localeCompare(lot(other))).slice(0, size);
}
