/**
 * Gives the application's functions their deployed logins, once a table of their database has row-level security. Until
 * then a login could only add refusals, also of rights that a DBA has granted by hand on AWS.
 *
 * A tool can change the tables while the app runs. So the catalog is read before each event, and not only at the start.
 */
import { errorText } from '../../shared/core/error-text.ts';
import { UsageError } from '../../shared/core/errors.ts';
import { Logins, loginUrl } from '../../shared/testing/logins.ts';
import type { LocalDatabase } from './app-databases.ts';
import type { AppLogin } from './database.ts';
import { followRoles } from './former-roles.ts';

/** Only for the embedded server, because the logins are never dropped. */
export class AppLogins {
  readonly #databases: readonly LocalDatabase[];
  /** By the database's URL. */
  readonly #opened = new Map<string, Logins>();
  /** The logins that have lost their former roles. */
  readonly #followed = new Set<string>();
  #lastTurn: Promise<unknown> = Promise.resolve();

  constructor(databases: readonly LocalDatabase[]) {
    this.#databases = databases;
  }

  /** The URL for the function's next event. Undefined if it has no login on AWS. */
  async urlOf(functionName: string): Promise<string | undefined> {
    const database = this.#databases.find(({ functions }) => functions.includes(functionName));
    const login = database?.logins?.find(({ functions }) => functions.includes(functionName));
    if (!database || !login) return undefined;
    const turn = this.#lastTurn.then(() => this.#currentUrl(database.url, login));
    this.#lastTurn = turn.catch(() => undefined);
    return await turn;
  }

  async end(): Promise<void> {
    await this.#lastTurn;
    await Promise.all(this.#opened.values().map((logins) => logins.end()));
  }

  async #currentUrl(url: string, login: AppLogin): Promise<string> {
    const logins = this.#opened.get(url) ?? new Logins(url);
    this.#opened.set(url, logins);
    if (!(await logins.hasRowSecurity())) return url;
    const { user, tables = [], roles = [] } = login;
    // A role that a DBA has made on AWS is missing here. The login can do without it, unless it has nothing else.
    const existing = await logins.existing(roles);
    if (tables.length === 0 && roles.length > 0 && existing.length === 0) throw missingRoles(user, roles);
    if (!this.#followed.has(user)) await followRoles(url, login);
    this.#followed.add(user);
    await logins.setUp({ ...login, roles: existing }).catch((cause: unknown) => {
      throw new UsageError(`Could not set up the login ${user}: ${errorText(cause)}`, { cause });
    });
    return loginUrl(url, user);
  }
}

function missingRoles(user: string, roles: readonly string[]): UsageError {
  return new UsageError(
    `A table has row-level security, so your functions use their deployed logins. But ${user} gets its rights from ${roles.join(', ')}, which no migration creates. Put the CREATE ROLE and its grants into an SQL file, and pass that in --migrations.`,
  );
}
