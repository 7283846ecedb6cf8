import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { DatabaseUnavailable } from '../../../core/errors.ts';
import { clampMs, timeLimit, within } from '../../../core/time-limit.ts';
import { borrow, type Connection } from '../driver/connection.ts';
import { announcedProcessId } from '../driver/internals.ts';
import { run } from '../driver/query.ts';
import { literal } from '../names.ts';
import { transactionTimeoutSql } from './migration-steps.ts';

/** Where a migration gets its connections: the result of `connect`, or a `pg.Pool`. */
export interface MigrationSource {
  connect(): Promise<pg.PoolClient>;
}

const LOOKUP_MS = 30_000;
const PROCESS_ID = 'pg_backend_pid()';
/** How often two connections take turns before we believe that each has a session to itself. */
const TURNS = 5;
const RESET_TIMEOUTS = `RESET lock_timeout; RESET statement_timeout; ${transactionTimeoutSql('NULL', false)}`;

/**
 * The advisory lock that keeps two migrations of a schema apart.
 *
 * A pooler may run each transaction in another session, and the sessions outlive us. There, a second connection holds
 * the lock in an open transaction, which the pooler ends when that connection closes.
 *
 * A pooler announces a made-up process id, but so does a gateway that gives each client its own session, such as Neon's
 * direct host. The lock is held the same way behind both. Only `pooled` tells them apart.
 */
export class MigrationLock {
  /** True if the migration may be sharing its sessions with other clients. Known once `take` has been called. */
  pooled = false;
  readonly #source: MigrationSource;
  readonly #key: string;
  readonly #worker: Connection;
  #holder: Connection;

  constructor(source: MigrationSource, connection: Connection, schema: string) {
    this.#source = source;
    this.#worker = connection;
    this.#holder = connection;
    this.#key = `pg_catalog.hashtextextended(${literal(`relaybox migrate ${schema}`)}::text, 0::bigint)`;
  }

  /** Polls, because a waiting lock request holds a snapshot, and the other migration's index builds would wait for it. */
  async take(waitSeconds: number): Promise<boolean> {
    const session = await ask(this.#worker, PROCESS_ID);
    if (session !== announcedProcessId(this.#worker.client)) await this.#openHolder();
    const attempt = `pg_try_advisory${this.#holder === this.#worker ? '' : '_xact'}_lock(${this.#key})`;
    const until = performance.now() + waitSeconds * 1000;
    while (!(await ask(this.#holder, attempt))) {
      if (performance.now() > until) return false;
      await sleep(100);
    }
    return true;
  }

  /** Throws `DatabaseUnavailable` if the lock has ended with its connection. */
  assertHeld(): void {
    if (!this.#holder.alive)
      throw new DatabaseUnavailable('The connection that held the migration lock was lost');
  }

  /** Never rejects. It waits for the server, so that a migration right after this one finds the lock free. */
  async release(): Promise<void> {
    const end = (connection: Connection, text: string) =>
      run(connection, 2_000, { text }).catch(() => undefined);
    if (this.#holder === this.#worker) {
      await end(this.#worker, 'SELECT pg_catalog.pg_advisory_unlock_all()');
      return;
    }
    // A gateway may keep the session for its next client.
    if (!this.pooled) await end(this.#worker, RESET_TIMEOUTS);
    await end(this.#holder, 'ROLLBACK');
    this.#holder.release(true);
  }

  /** The transaction holds no snapshot between its statements. The server ends it if the function freezes. */
  async #openHolder(): Promise<void> {
    const what = 'A migration through a pooler needs two connections, but the second did not open';
    this.#holder = await within(2 * LOOKUP_MS, () => borrow(this.#source), what);
    this.pooled = true;
    if (!this.#worker.host?.proxy) this.pooled = !(await keepsSession(this.#worker, this.#holder));
    const text = `BEGIN ISOLATION LEVEL READ COMMITTED; ${transactionTimeoutSql("'0'", true)};
      SET LOCAL idle_in_transaction_session_timeout = ${clampMs(timeLimit(Number.POSITIVE_INFINITY))}`;
    await run(this.#holder, LOOKUP_MS, { text });
  }
}

/**
 * True if the worker has its session to itself. A pooler that prefers its latest session lends it to the other connection,
 * and one that rotates its sessions moves the worker between two statements.
 */
export async function keepsSession(worker: Connection, other: Connection): Promise<boolean> {
  const session = await ask(worker, PROCESS_ID);
  for (let turn = 0; turn < TURNS; turn++) {
    for (const connection of [worker, worker, other]) {
      const same = (await ask(connection, PROCESS_ID)) === session;
      if (same !== (connection === worker)) return false;
    }
  }
  return true;
}

async function ask(connection: Connection, call: string): Promise<unknown> {
  return (await run(connection, LOOKUP_MS, { text: `SELECT pg_catalog.${call} AS value` })).rows[0].value;
}
