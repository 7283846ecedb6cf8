import { sqlState } from '../driver/connection-errors.ts';

/**
 * If two transactions change one role, or the rights on one database, schema or table, the second fails with this text.
 * The error has no code of its own, and the server never translates it.
 */
export const CONCURRENT_UPDATE = 'tuple concurrently updated';

/** A serialisation failure, a deadlock, and the two errors for a role or membership that was created meanwhile. */
const RACES = ['40001', '40P01', '23505', '42710'];

/** Whether a change of roles or rights failed only because another session made one too. */
export function lostRace(error: unknown): boolean {
  return Object(error).message === CONCURRENT_UPDATE || RACES.includes(sqlState(error) ?? '');
}
