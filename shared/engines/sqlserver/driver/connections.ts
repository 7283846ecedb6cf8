import { setTimeout as sleep } from 'node:timers/promises';
import sql from 'mssql';
import { DatabaseUnavailable } from '../../../core/errors.ts';
import { within } from '../../../core/time-limit.ts';
import type { Transaction, TransactionLimits } from '../../../transaction/transaction.ts';
import type { ConnectionSettings, ConnectOptions, ResolvedHost } from '../../common/connection-settings.ts';
import { checkConnectOptions } from '../../common/connection-settings.ts';
import { type Logins, loginsOf } from '../../common/credentials.ts';
import { repeatable, throwFirst } from './connection-errors.ts';
import { CONNECT_MS, poolConfig, QUERY_MS, resolveSettings } from './connection-settings.ts';
import type { Database, DatabaseResult } from './database.ts';
import { runRequest } from './executor.ts';
import { LivingPool } from './pool.ts';
import { beginTransaction, type SqlServerTransaction } from './transaction.ts';
import { typed } from './values.ts';

export type { ConnectOptions };

/** A SQL Server database with a small pool of connections. Outages reject with `DatabaseUnavailable`. */
export interface SqlServerDatabase extends Database {
  /**
   * Runs one batch on autocommit. A deadlock's victim runs again, so a batch must be one transaction or safe to repeat.
   * A batch whose reply or session was lost does not run again, and may have taken effect.
   */
  query(text: string, values?: unknown[]): Promise<DatabaseResult>;
  /** Opens a connection outside the pool, for migrations. */
  connect(): Promise<SqlServerClient>;
  /** The underlying mssql pool, for an ORM. */
  pool(): Promise<sql.ConnectionPool>;
  /** Begins a READ COMMITTED transaction. */
  begin(limits: TransactionLimits): Promise<Transaction<SqlServerTransaction>>;
  /** Closes all connections. */
  end(): Promise<void>;
}

/** A dedicated connection. Only the invocation's deadline limits its statements. */
export interface SqlServerClient extends Database {
  /** Runs a batch without parameters. A SET in it lasts for the session. */
  batch(text: string): Promise<void>;
  /** Closes the connection. */
  release(): Promise<void>;
}

const ATTEMPTS = 4;
const UNLIMITED = Number.POSITIVE_INFINITY;

/** Connects on first use. Throws `ConfigurationError` at once if the settings are invalid. */
export function connect(settings: ConnectionSettings, options: ConnectOptions = {}): SqlServerDatabase {
  checkConnectOptions(options);
  return new Connections(resolveSettings(settings), options);
}

/** Identifies the connection that the next statement would use. `database` must come from `connect`. */
export async function nextConnection(database: SqlServerDatabase): Promise<object> {
  const pool = (await database.pool()) as LivingPool;
  const borrower = {};
  const borrow = () =>
    new Promise<object>((resolve, reject) =>
      pool.acquire(borrower, (error, connection) => {
        if (connection === undefined) return reject(error);
        pool.release(connection);
        resolve(connection);
      }),
    );
  return await pool.bounded(borrower, QUERY_MS, borrow);
}

class Connections implements SqlServerDatabase {
  readonly #host: ResolvedHost;
  readonly #options: ConnectOptions;
  readonly #logins: Logins;
  #opening: Promise<LivingPool> | undefined;
  #ended = false;

  constructor(host: ResolvedHost, options: ConnectOptions) {
    this.#host = host;
    this.#options = options;
    this.#logins = options.logins ?? loginsOf(host, {}, 1433);
  }

  async query(text: string, values: unknown[] = []): Promise<DatabaseResult> {
    const { queryTimeoutMs = QUERY_MS } = this.#options;
    for (let attempt = 1; ; attempt++) {
      try {
        const ms = typeof queryTimeoutMs === 'function' ? queryTimeoutMs() : queryTimeoutMs;
        return await send(await this.pool(), ms, (request) => runRequest(request, text, values, typed));
      } catch (error) {
        if (attempt === ATTEMPTS || !repeatable(error)) throw error;
        await sleep(Math.random() * 10 * 2 ** attempt);
      }
    }
  }

  async connect(): Promise<SqlServerClient> {
    // A migration's session holds a lock, so it must never be replaced or reset.
    const opening = this.#open({
      ...this.#options,
      max: 1,
      idleMs: UNLIMITED,
      maxAgeMs: UNLIMITED,
      trustedMs: UNLIMITED,
    });
    const release = () => opening.then((opened) => opened.end()).catch(() => undefined);
    const pool = await within(UNLIMITED, () => opening).catch((error: unknown) => {
      void release();
      throw error;
    });
    return {
      query: (text, values) => send(pool, UNLIMITED, (request) => runRequest(request, text, values, typed)),
      async batch(text) {
        await send(pool, UNLIMITED, (request) => request.batch(text).catch(throwFirst));
      },
      release,
    };
  }

  async pool(): Promise<LivingPool> {
    if (this.#ended) throw new DatabaseUnavailable('The database connections have been closed.');
    return await within(UNLIMITED, () => {
      this.#opening ??= this.#open(this.#options).catch((error: unknown) => {
        this.#opening = undefined;
        throw error;
      });
      return this.#opening;
    });
  }

  async begin(limits: TransactionLimits): Promise<Transaction<SqlServerTransaction>> {
    const begin = async () =>
      beginTransaction(await this.pool(), limits, this.#options.connectTimeoutMs ?? CONNECT_MS);
    // BEGIN is safe to repeat.
    return await begin().catch((error: unknown) => {
      if (error instanceof DatabaseUnavailable) return begin();
      throw error;
    });
  }

  async end(): Promise<void> {
    this.#ended = true;
    const pool = await this.#opening?.catch(() => undefined);
    await pool?.end();
  }

  async #open(options: ConnectOptions): Promise<LivingPool> {
    const { idleMs = 60_000, trustedMs = 5_000, maxAgeMs = 30 * 60_000 } = options;
    const rules = { idleMs, trustedMs, maxAgeMs, logins: this.#logins, iam: 'iam' in this.#host.credentials };
    const pool = new LivingPool(await poolConfig(this.#host, { ...options, idleMs }), rules);
    await pool.connect();
    return pool;
  }
}

async function send<Result>(
  pool: LivingPool,
  ms: number,
  run: (request: sql.Request) => Promise<Result>,
): Promise<Result> {
  const request = Object.assign(new sql.Request(pool), { overrides: { requestTimeout: 0 } });
  return await pool.bounded(request, ms, () => run(request));
}
