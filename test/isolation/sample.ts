import { createHash } from 'node:crypto';

const SEED = 1;

/** All cases under `npm run test:isolation`, and otherwise the same few each time. */
export function sample<Case>(cases: readonly Case[], size: number): readonly Case[] {
  if (process.env['RELAYBOX_ISOLATION'] === 'all') return cases;
  const lot = (one: Case) =>
    createHash('sha256')
      .update(`${SEED} ${cases.indexOf(one)}`)
      .digest('hex');
  return cases.toSorted((one, other) => lot(one).localeCompare(lot(other))).slice(0, size);
}
