import type { EngineDatabase } from '../support/engine/test-engine.ts';

/** A session that waits for another's lock. */
export interface LockWait {
  readonly id: unknown;
  readonly on: unknown;
  /** How long it has waited, by the server's clock. */
  readonly ms: number;
  /** The beginning of its statement. */
  readonly statement: string;
}

/**
 * Asks the server who is blocked by a session of Relaybox. Other locks end by themselves, such as the one under which
 * autovacuum truncates a table. If they counted, an operation would lose its turn, and a pair its later stops.
 */
export async function lockWaits(db: EngineDatabase): Promise<LockWait[]> {
  const rows = await db.sql({
    postgres: `SELECT w.pid AS id, b.pid AS blocker, w.query AS statement,
        extract(epoch FROM clock_timestamp() - w.query_start) * 1000 AS ms
      FROM pg_stat_activity AS w CROSS JOIN unnest(pg_blocking_pids(w.pid)) AS blocking (pid)
      JOIN pg_stat_activity AS b ON b.pid = blocking.pid
      WHERE w.datname = current_database() AND w.wait_event_type = 'Lock' AND b.application_name = 'relaybox'`,
    sqlserver: `SELECT r.session_id AS [id], r.blocking_session_id AS [blocker], t.text AS [statement], r.wait_time AS [ms]
      FROM sys.dm_exec_requests AS r CROSS APPLY sys.dm_exec_sql_text(r.sql_handle) AS t
      JOIN sys.dm_exec_sessions AS b ON b.session_id = r.blocking_session_id
      WHERE r.database_id = DB_ID() AND b.program_name = 'relaybox'`,
  });
  return rows.map(({ id, blocker, ms, statement }) => ({
    id,
    on: blocker,
    ms: Number(ms),
    statement: `"${String(statement).trim().replace(/\s+/g, ' ').slice(0, 70)}"`,
  }));
}
