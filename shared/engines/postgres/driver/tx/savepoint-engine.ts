import pg from 'pg';
import type { SqlExecutor } from '../../../../core/executor.ts';
import type { NestingEngine } from '../../../../transaction/nesting.ts';
import { sqlState } from '../connection-errors.ts';
import { type Ask, LocalSettings } from './local-settings.ts';

/** A write takes a transaction id for its savepoint, and so does a row lock. Both show here, as advisory locks do. */
const LOCKS = `SELECT pg_catalog.count(*) FROM pg_catalog.pg_locks
WHERE pid OPERATOR(pg_catalog.=) pg_catalog.pg_backend_pid()
  AND locktype OPERATOR(pg_catalog.=) ANY ('{transactionid,advisory}'::pg_catalog.text[])`;

/** A transaction gets its id at its first write or row lock, and keeps it after a rollback to a savepoint. */
const WRITTEN = 'SELECT WHERE pg_catalog.pg_current_xact_id_if_assigned() IS NOT NULL';

/** The transaction is aborted, or read-only. */
const STATES_OF_TRANSACTION = ['25P02', '25006'];

/** The statements with which PostgreSQL nests transactions. */
export class SavepointEngine implements NestingEngine {
  readonly ask: Ask;
  #settings: LocalSettings | undefined;

  constructor(ask: Ask) {
    this.ask = ask;
  }

  get settings(): LocalSettings {
    this.#settings ??= new LocalSettings(this.ask);
    return this.#settings;
  }

  /** The server refuses modes that a savepoint cannot honour, such as another isolation level. */
  save(name: string, modes: string): Promise<unknown> {
    return this.ask(`SAVEPOINT ${pg.escapeIdentifier(name)}${modes && `; SET TRANSACTION ${modes}`}`);
  }

  release(names: readonly string[]): Promise<unknown> {
    return this.ask(names.map((name) => `RELEASE ${pg.escapeIdentifier(name)}`).join('; '));
  }

  rollBackTo(name: string): Promise<unknown> {
    return this.ask(`ROLLBACK TO ${pg.escapeIdentifier(name)}`);
  }

  async watchWrites(): Promise<() => Promise<boolean>> {
    const [before] = await this.ask(`SAVEPOINT relaybox_read; ${LOCKS}`);
    return async () => (await this.ask(`${LOCKS}; RELEASE relaybox_read`))[0] !== before;
  }

  async hasWritten(executor: SqlExecutor): Promise<boolean> {
    const { rows } = await executor.query(WRITTEN, []);
    return rows.length > 0;
  }

  /** An error aborts everything since the innermost savepoint. */
  sharesError(error: unknown, buried: boolean): boolean {
    return buried || STATES_OF_TRANSACTION.includes(sqlState(error) ?? '');
  }
}
