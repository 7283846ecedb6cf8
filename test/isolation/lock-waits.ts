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

/** Asks the server who is blocked. */
export async function lockWaits(db: EngineDatabase): Promise<LockWait[]> {
  const rows = await db.sql({
    postgres: `SELECT pid AS id, unnest(pg_blocking_pids(pid)) AS blocker, query AS statement,
        extract(epoch FROM clock_timestamp() - query_start) * 1000 AS ms
      FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`,
    sqlserver: `SELECT r.session_id AS [id], r.blocking_session_id AS [blocker], t.text AS [statement], r.wait_time AS [ms]
      FROM sys.dm_exec_requests AS r CROSS APPLY sys.dm_exec_sql_text(r.sql_handle) AS t
      WHERE r.database_id = DB_ID() AND r.blocking_session_id <> 0`,
  });
  return rows.map(({ id, blocker, ms, statement }) => ({
    id,
    on: blocker,
    ms: Number(ms),
    statement: `"${String(statement).trim().replace(/\s+/g, ' ').slice(0, 70)}"`,
  }));
}
