/**
 * The sessions of one run, and the lock that keeps two runs apart.
 *
 * Each file gets a new session, as in the test kit. Every session of a run shares one advisory lock, and a run starts only
 * once it can have that lock alone. So it also waits for a statement whose deployment has died.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Deadline } from '../../core/deadline.ts';
import { ConfigurationError, DatabaseUnavailable } from '../../core/errors.ts';
import { clampMs, within } from '../../core/time-limit.ts';
import { borrow, type Connection } from '../../engines/postgres/driver/connection.ts';
import { DURABLE } from '../../engines/postgres/driver/durable.ts';
import { WATCH_SOCKET } from '../../engines/postgres/driver/given-up.ts';
import { run } from '../../engines/postgres/driver/query.ts';
import { keepsSession, type MigrationSource } from '../../engines/postgres/schema/lock.ts';
import { transactionTimeoutSql } from '../../engines/postgres/schema/migration-steps.ts';

/** Sends SQL in one session, and returns the rows of its last statement. */
export type Send = <Row = unknown>(text: string, values?: unknown[]) => Promise<Row[]>;

/** The session of one file. */
export interface FileSession {
  readonly send: Send;
  /** Its process on the server. */
  readonly pid: number;
  /** False if the server hides the catalogs that show its waits and its limits. */
  readonly canBeWatched: boolean;
  /** Sends SQL in the run's other session. It rejects if no answer comes within `ANSWER_MS`. */
  readonly watcher: Send;
  /** Closes its socket, even in the middle of a statement. */
  cut(): void;
}

/** Runs work in a new session. */
export type InSession = <Result>(work: (session: FileSession) => Promise<Result>) => Promise<Result>;

const KEY = "pg_catalog.hashtextextended('relaybox addMigration', 0)";
const SHARE = `pg_catalog.pg_try_advisory_lock_shared(${KEY})`;
const ALONE = `pg_catalog.pg_try_advisory_lock(${KEY})`;
const UNLOCK = `pg_catalog.pg_advisory_unlock(${KEY})`;
const OWN_PROCESS = `SELECT pg_backend_pid() AS pid, has_function_privilege('pg_stat_get_activity(int)', 'EXECUTE')
  AND has_table_privilege('pg_locks', 'SELECT') AND has_table_privilege('pg_proc', 'SELECT') AS "canBeWatched"`;
const POLL_MS = 100;
const ANSWER_MS = 5_000;

/** Calls `work` once no other run is under way. It gets the session that holds the lock, and a way to open others. */
export function whileLocked<Result>(
  source: MigrationSource,
  deadline: Deadline,
  work: (send: Send, inSession: InSession) => Promise<Result>,
): Promise<Result> {
  return withConnection(source, async (holder) => {
    if (!holder.direct) await withConnection(source, (other) => refusePooler(holder, other));
    const inSession: InSession = (fileWork) =>
      withConnection(source, (connection) =>
        locking(connection, deadline, SHARE, async (send) => {
          // If the holder has been lost, another run may have come and gone.
          await sender(holder)('SELECT');
          const [own] = (await send(OWN_PROCESS)) as [Pick<FileSession, 'pid' | 'canBeWatched'>];
          const watcher = watcherOf(holder, source);
          return await fileWork({ ...own, send, watcher, cut: () => connection.cut() });
        }),
      );
    const take = `CASE WHEN ${ALONE} THEN ${SHARE} AND ${UNLOCK} END`;
    return await locking(holder, deadline, take, (send) => work(send, inSession));
  });
}

/**
 * A file may end all other sessions before it takes a table. Its own session keeps other runs out, so a new one can
 * watch it. The files after it need another deployment.
 */
function watcherOf(holder: Connection, source: MigrationSource): Send {
  return (text) => {
    if (holder.alive) return sender(holder, ANSWER_MS)(text);
    return within(ANSWER_MS, () => withConnection(source, (spare) => sender(spare, ANSWER_MS)(text)));
  };
}

async function locking<Result>(
  connection: Connection,
  deadline: Deadline,
  attempt: string,
  work: (send: Send) => Promise<Result>,
): Promise<Result> {
  const send = sender(connection);
  await send(settingsOf(connection, deadline).join('; '));
  // It polls, because a waiting request holds a snapshot, and the other run's index builds would wait for that.
  while ((await send(`SELECT WHERE ${attempt}`)).length === 0) {
    if (deadline.remainingMs() < POLL_MS)
      throw new DatabaseUnavailable(
        'Another deployment is still migrating this database. Deploy again later.',
      );
    await sleep(POLL_MS);
  }
  try {
    return await work(send);
  } finally {
    // A gateway may keep the session for its next client.
    await send('DISCARD ALL').catch(() => undefined);
  }
}

/** If the function is killed or frozen, the server must end the session by itself. */
function settingsOf(connection: Connection, deadline: Deadline): string[] {
  const leftMs = clampMs(deadline.remainingMs(), 1);
  return [
    `SET statement_timeout = ${clampMs(leftMs, 1_000)}`,
    `SET idle_session_timeout = ${clampMs(leftMs + 5_000)}`,
    "SET idle_in_transaction_session_timeout = '30s'",
    ...(connection.canWatchSocket ? [`SET ${WATCH_SOCKET}`] : []),
    ...(connection.commitsEarly ? [`SET ${DURABLE}`] : []),
    transactionTimeoutSql("'0'", false),
  ];
}

async function refusePooler(holder: Connection, other: Connection): Promise<void> {
  // An RDS Proxy gives a client a session to itself once it has seen such a lock. This one leaves nothing behind.
  await sender(holder)(`SELECT CASE WHEN ${ALONE} THEN ${UNLOCK} END`);
  if (await keepsSession(holder, other)) return;
  throw new ConfigurationError(
    "The migration connects through a transaction pooler, where a file's settings would reach other clients. No file ran. Set migrationHostname or migrationPort to the server's direct address.",
  );
}

async function withConnection<Result>(
  source: MigrationSource,
  work: (connection: Connection) => Promise<Result>,
): Promise<Result> {
  const connection = await borrow(source);
  try {
    return await work(connection);
  } finally {
    connection.release(true);
  }
}

function sender(connection: Connection, ms = Number.POSITIVE_INFINITY): Send {
  return async (text, values) => (await run(connection, clampMs(ms), { text, values })).rows;
}
