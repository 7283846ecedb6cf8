import { retryLostRace } from '../engines/common/login-race.ts';

const INSUFFICIENT_PRIVILEGE = '42501';

/**
 * Repeats a `DROP DATABASE … WITH (FORCE)` while autovacuum visits that database. Without a superuser, PostgreSQL refuses
 * to end such a session.
 */
export async function outlastAutovacuum(drop: () => Promise<unknown>): Promise<void> {
  await retryLostRace(drop, (error) => Object(error).code === INSUFFICIENT_PRIVILEGE);
}
