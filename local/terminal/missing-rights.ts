/** The laptop's functions may do everything. This names what the app's migrations have created, and `logins` could not use. */
import { type LoginRights, UNLISTED_TABLES } from '../../shared/core/local-note.ts';
import type { App } from '../app.ts';
import type { LocalDatabase } from '../database/app-databases.ts';
import { isSqlServer, type Service } from '../database/database.ts';
import { relationsIn, type Unusable, unusableAmong } from '../database/rights.ts';

/** What this run has seen of one database. */
interface Seen {
  /** The relations from before the migrations. They stay until the migrations pass, because a failed one can commit a part. */
  before?: Set<number> | undefined;
  /** Only these are checked. Other relations may belong to another application. */
  readonly created: Set<number>;
  readonly named: Set<string>;
  /** Also those of the app's earlier versions, whose tables are still Relaybox's. */
  readonly services: Set<Service>;
}

/** Its methods never reject. If the database cannot answer, it says nothing. */
export class MissingRights {
  readonly #say: (line: string) => void;
  readonly #seen = new Map<string, Seen>();

  constructor(say: (line: string) => void) {
    this.#say = say;
  }

  async beforeMigrations(databases: readonly LocalDatabase[]): Promise<void> {
    for (const { url } of databases) {
      if (isSqlServer(url)) continue;
      const seen: Seen = this.#seen.get(url) ?? { created: new Set(), named: new Set(), services: new Set() };
      this.#seen.set(url, seen);
      seen.before ??= await relationsIn(url).catch(() => undefined);
    }
  }

  async afterMigrations(app: Pick<App, 'functions'>, databases: readonly LocalDatabase[]): Promise<void> {
    const found: Unusable[] = [];
    for (const [url, sharing] of Map.groupBy(databases, ({ url }) => url)) {
      const functions = sharing.flatMap(({ functions }) => functions);
      const logins = app.functions
        .filter(({ name }) => functions.includes(name))
        .flatMap(({ logins }) => logins ?? []);
      const services = sharing.flatMap(({ services }) => services);
      found.push(...(await this.#newlyUnusable({ url, services }, logins).catch(() => [])));
    }
    if (found.length > 0) this.#say(warningOf(found));
  }

  async #newlyUnusable(
    database: Pick<LocalDatabase, 'url' | 'services'>,
    logins: readonly LoginRights[],
  ): Promise<Unusable[]> {
    const seen = this.#seen.get(database.url);
    if (!seen?.before) return [];
    for (const relation of await relationsIn(database.url)) {
      if (!seen.before.has(relation)) seen.created.add(relation);
    }
    seen.before = undefined;
    for (const service of database.services) seen.services.add(service);
    // A table may belong to any service of the database, so each must say what it uses.
    if (logins.length === 0 || logins.length < database.services.length) return [];
    const unusable = await unusableAmong(seen.created, { ...database, services: [...seen.services] }, logins);
    const news = unusable.filter((each) => !seen.named.has(JSON.stringify(each)));
    for (const each of news) seen.named.add(JSON.stringify(each));
    return news;
  }
}

function warningOf(found: readonly Unusable[]): string {
  const denied = namesOf(found.filter(({ denied }) => denied));
  const hidden = namesOf(found.filter(({ denied }) => !denied));
  const sentences = [
    denied &&
      `Once they are deployed, your functions get "permission denied" for ${denied}. Add each to logins.tables.`,
    hidden &&
      `Once they are deployed, your functions see no rows of ${hidden}, because row-level security has no policy for them. Create a policy in a migration.`,
    `If your functions don't use these, call Annotations.of(relaybox).acknowledgeWarning('${UNLISTED_TABLES}'), which also hides this warning for later tables.`,
  ];
  return `WARNING: ${sentences.filter(Boolean).join(' ')}`;
}

function namesOf(found: readonly Unusable[]): string {
  return [...new Set(found.map(({ name }) => name))].join(', ');
}
