import sql from 'mssql';
import type { Connection } from 'tedious';
import { type Instant, instant, since } from '../../../core/deadline.ts';
import { DatabaseUnavailable } from '../../../core/errors.ts';
import { within } from '../../../core/time-limit.ts';
import { type Login, type Logins, openWith } from '../../common/credentials.ts';
import { explained, loginRefused, unavailable } from './connection-errors.ts';
import { authenticationOf } from './connection-settings.ts';
import { type Acquired, checkConnection, HookedPool, verifyStrictTls } from './internals.ts';

/** When the pool replaces a connection, and how it logs in. The limits are those of `ConnectOptions`. */
export interface PoolRules {
  readonly idleMs: number;
  readonly trustedMs: number;
  readonly maxAgeMs: number;
  readonly logins: Logins;
  readonly iam: boolean;
}

interface Life {
  readonly opened: Instant;
  used: Instant;
  /** The pool's count of dead connections when this one last worked. */
  deaths: number;
  /** The request or transaction that has it, or had it last. */
  borrower?: object | undefined;
}

const PING_MS = 2_000;
const NO_DATABASE =
  'Check that the database exists and is online, and that the login has a user in it. A new RDS instance has no database, unless you set migration.createDatabase.';

/**
 * mssql's pool, made fit for Lambda. It checks a connection's age when it lends it, because timers stop while a sandbox is
 * frozen. It also resets the session after a transaction, and reads the secret again when a login is refused.
 */
export class LivingPool extends HookedPool {
  readonly #rules: PoolRules;
  readonly #lives = new WeakMap<Connection, Life>();
  readonly #lent = new WeakMap<object, Connection>();
  readonly #abandoned = new WeakSet<object>();
  #deaths = 0;
  /** mssql opens one connection to try the settings. We keep it instead of opening a second. */
  #spare: Connection | undefined;

  constructor(config: sql.config, rules: PoolRules) {
    super(config);
    this.#rules = rules;
    // Without a listener, an error on an idle connection would end the process.
    this.on('error', () => undefined);
  }

  protected override async openConnection(): Promise<Connection> {
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare !== undefined && (await this.isUsable(spare))) return spare;
    spare?.close();
    const connection = await openWith(this.#rules.logins, loginRefused, (login) => this.#logIn(login));
    checkConnection(connection);
    this.#lives.set(connection, { opened: instant(), used: instant(), deaths: this.#deaths });
    return connection;
  }

  protected override async isUsable(connection: Connection): Promise<boolean> {
    const life = this.#lives.get(connection);
    // Idle connections tend to die together, so one dead socket condemns them all. Pinging each would take seconds.
    if (life?.deaths !== this.#deaths || !(await super.isUsable(connection))) return false;
    const idleMs = since(life.used);
    if (idleMs > this.#rules.idleMs || since(life.opened) > this.#rules.maxAgeMs) return false;
    // The application may have changed any session setting inside its transaction.
    const clean = !(life.borrower instanceof sql.Transaction);
    life.borrower = undefined;
    if ((clean && idleMs <= this.#rules.trustedMs) || (await reset(connection))) return true;
    this.#deaths++;
    return false;
  }

  protected override async closeConnection(connection: Connection): Promise<void> {
    if (this.connecting && this.#spare === undefined) this.#spare = connection;
    else await super.closeConnection(connection);
  }

  override acquire(borrower: object, callback?: Acquired): unknown {
    if (callback === undefined) return super.acquire(borrower);
    return super.acquire(borrower, (error, connection, config) => {
      if (connection === undefined) return callback(loginRefused(error) ? error : unavailable(error));
      // The caller has already been told that this failed, so it must not run late.
      if (this.#abandoned.has(borrower)) {
        this.release(connection);
        return callback(new DatabaseUnavailable('Timed out waiting for a free connection.'));
      }
      this.#lent.set(borrower, connection);
      this.#note(connection, { borrower });
      return callback(error, connection, config);
    });
  }

  override release(connection: Connection): unknown {
    // CATCH does not see compile errors, so a failed batch can come back with its transaction and locks still open.
    if (connection.inTransaction) connection.close();
    this.#note(connection, { used: instant(), deaths: this.#deaths });
    return super.release(connection);
  }

  /** The connection of a request or transaction, until it goes to the next borrower. */
  connectionOf(borrower: object): Connection | undefined {
    const connection = this.#lent.get(borrower);
    return connection && this.#lives.get(connection)?.borrower === borrower ? connection : undefined;
  }

  /**
   * Runs a call of the borrower for at most `ms`, or until the invocation's deadline. An outage closes the connection, which
   * rolls its work back. The driver's own cancel would wait five more seconds for the server to agree.
   */
  async bounded<Result>(borrower: object, ms: number, call: () => Promise<Result>): Promise<Result> {
    try {
      return await within(ms, call);
    } catch (cause) {
      const error = explained(cause);
      if (error instanceof DatabaseUnavailable) {
        this.#abandoned.add(borrower);
        if (this.#lent.has(borrower)) this.#deaths++;
        this.cutOff(borrower);
      }
      throw error;
    }
  }

  /** Closes the borrower's connection, even during a request. */
  cutOff(borrower: object): void {
    const connection = this.connectionOf(borrower);
    // Otherwise tedious reads on in an answer that has arrived, misses its request at the end, and ends the process.
    connection?.cancel();
    connection?.close();
  }

  /** Closes all connections. */
  async end(): Promise<void> {
    this.#spare?.close();
    this.#spare = undefined;
    await this.close();
  }

  #note(connection: Connection, change: Partial<Life>): void {
    Object.assign(this.#lives.get(connection) ?? {}, change);
  }

  /**
   * tedious reports every failed login as ELOGIN, without the number, and with the last text. The first error is the
   * reason: for a missing database or in a failover, 4060 precedes 18456, which alone would mean a wrong password.
   */
  async #logIn(login: Login): Promise<Connection> {
    let first = {};
    this.reconfigure({
      authentication: authenticationOf(login, this.#rules.iam),
      beforeConnect: (connection: Connection) => {
        verifyStrictTls(connection);
        connection.once('errorMessage', ({ number, message }) => {
          first = { number, message: number === 4060 ? `${message} ${NO_DATABASE}` : message };
        });
      },
    });
    return await super.openConnection().catch((error: Error) => {
      Object.assign(error, first, { duringLogin: true });
      throw loginRefused(error) ? error : unavailable(error);
    });
  }
}

/** Resets the session's isolation, SET options and temporary tables. It doubles as a ping: false means no answer. */
async function reset(connection: Connection): Promise<boolean> {
  const answer = () => new Promise<boolean>((resolve) => connection.reset((error) => resolve(!error)));
  return await within(PING_MS, answer).catch(() => false);
}
