/**
 * Makes the server end a statement that we have given up. Closing the socket is not enough: a session that waits for a
 * lock does not look at it. The session would keep its connection, and run its statement when the lock ends.
 *
 * The server is told beforehand, so this also works for a process that is killed or frozen. A cancel request would not.
 * RDS Proxy does not support one either, and some versions of PgBouncer crash if its sender disappears.
 *
 * Behind a pooler, a migration's statements and those of `connect().query` can still keep running.
 */
import { clampMs, timeLimit } from '../../../core/time-limit.ts';
import type { Connection } from './connection.ts';
import type { Companion } from './internals.ts';
import { roundedUp } from './rounding.ts';

/** A busy session then looks at its socket every second. A server on Windows refuses this, as does version 14 on macOS. */
export const WATCH_SOCKET = 'client_connection_check_interval = 1000';

/** Our own timer must fire first, so that the caller gets the same error on every route. */
const MARGIN_MS = 250;

const UNIT_MS: Readonly<Record<string, number>> = { s: 1_000, min: 60_000, h: 3_600_000, d: 86_400_000 };

/** Reads a timeout as the server shows it, such as `2min`. Zero means no limit, which is returned as infinity. */
export function timeoutMs(shown: string): number {
  const ms = Number.parseInt(shown, 10) * (UNIT_MS[shown.replace(/^\d+/, '')] ?? 1);
  return ms > 0 ? ms : Number.POSITIVE_INFINITY;
}

/** What to run after BEGIN. A pooler passes a closed socket on by closing its own. A direct session watches already. */
export function watchInTransaction({ direct, canWatchSocket }: Connection): string[] {
  return canWatchSocket && !direct ? [`SET LOCAL ${WATCH_SOCKET}`] : [];
}

/**
 * What to send ahead of a statement on autocommit, for which we wait at most `ms`. Unless the session watches our own
 * socket, the server gets the same time limit. A stricter limit of the login stays.
 */
export function limitOnServer(connection: Connection, ms: number): Companion[] {
  const { direct, canWatchSocket, statementTimeoutMs } = connection;
  if ((direct && canWatchSocket) || statementTimeoutMs === undefined) return [];
  const limit = clampMs(Math.min(roundedUp(timeLimit(ms) + MARGIN_MS), statementTimeoutMs));
  if (!direct) return [{ text: `SET LOCAL statement_timeout = ${limit}` }];
  // A direct session prepares its companions, so this text must not vary.
  return [{ text: "SELECT pg_catalog.set_config('statement_timeout', $1, true)", values: [String(limit)] }];
}
