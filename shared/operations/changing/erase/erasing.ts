import { errorText } from '../../../core/error-text.ts';
import type { Erasures, SearchedTable } from '../../port/erasures.ts';
import type { Operations } from '../../port/port.ts';
import type { RequestOf } from '../../requests/requests.ts';
import { hiding } from '../../requests/search-text.ts';
import type {
  Changed,
  EraseResponse,
  LaneName,
  Refused,
  Remainder,
  Unsearched,
} from '../../responses/index.ts';

const advice = {
  denied:
    'The login lacks SELECT or UPDATE on this table. Apply the statements that "relaybox grants --for maintain" prints, then run the command again.',
  timeout:
    'The table is locked, or a statement timed out. Run the command again: it skips what is already erased.',
  hidden:
    'Row-level security may hide rows from this login. Give it a policy that allows every row, then run the command again.',
};

/** One erase request at work, with what it has done and left so far. */
export class Erasing {
  readonly request: RequestOf<'erase'>;
  readonly erasures: Erasures;
  readonly changed: Changed[] = [];
  readonly refused: Refused[] = [];
  readonly remaining: Remainder[] = [];
  readonly erasedLanes: string[] = [];
  /** The lanes of the selected messages that are finished. */
  readonly lanes = new Map<string, LaneName>();
  alreadyErased = 0;
  readonly #unsearched = new Map<SearchedTable, Unsearched>();
  readonly #inspected = new Set<SearchedTable>();
  readonly #store: Operations;

  constructor(store: Operations, request: RequestOf<'erase'>) {
    this.#store = store;
    this.erasures = store.erasures;
    this.request = request;
  }

  /**
   * Runs `work` on one table. Returns undefined if the table is an empty archive. It also does so if access is
   * denied or a statement times out, and the answer then lists the table as unsearched.
   */
  async on<T>(table: SearchedTable, work: () => Promise<T>): Promise<T | undefined> {
    try {
      if (table === 'outboxArchive' && (await this.#store.archive()) === 'empty') return undefined;
      if (!this.#inspected.has(table) && (await this.erasures.hidesRows(table)))
        this.leave(table, advice.hidden);
      this.#inspected.add(table);
      return await work();
    } catch (error) {
      const obstacle = this.erasures.obstacle(error);
      if (obstacle === undefined) throw this.#withoutSearch(error);
      this.leave(table, advice[obstacle]);
      return undefined;
    }
  }

  /** Records that the table was not fully searched, and why. */
  leave(table: SearchedTable, reason: string): void {
    this.#unsearched.set(table, { table: this.erasures.nameOf(table), reason });
  }

  answer(next: string | null): EraseResponse {
    const { changed, refused, remaining, erasedLanes, alreadyErased } = this;
    const [dryRun, unsearched] = [this.request.dryRun, [...this.#unsearched.values()]];
    return { dryRun, changed, refused, alreadyErased, erasedLanes, remaining, unsearched, next };
  }

  /** Removes the search text from an error, because an application's trigger may quote the row in its error. */
  #withoutSearch(error: unknown): unknown {
    const said = errorText(error);
    const safe = hiding(said, this.request.containing);
    return safe === said ? error : new Error(safe);
  }
}
