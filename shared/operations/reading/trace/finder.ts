import { names } from '../../../message/envelope/names.ts';
import { isUuid } from '../../../message/id.ts';
import { jobSource, OWN_SOURCE } from '../../../message/job-key.ts';
import type { Clues, Operations, Stretch } from '../../port/port.ts';
import type { Row } from '../../port/rows.ts';
import type { ArchiveAccess, Box, ListedMessage, SearchStop } from '../../responses/index.ts';
import { laneOf, listed } from '../list.ts';
import { jsonOf } from '../show.ts';

/** The most messages in one trace. */
export const MAX_MESSAGES = 100;
/** Each external id is looked up in each source, so both are limited. */
const MAX_SOURCES = 20;
const MAX_EXTERNAL_IDS = 10;
/** Of one type and key: enough for a waiting job, the one ahead of it, and the last that has ended. */
const NEWEST_JOBS = 3;

const boxes = ['outbox', 'inbox'] as const;
/**
 * The order of the search. Failed and pending messages come first, so they are kept if there are too many matches.
 * A message that finishes during the search moves to a stretch that is read later.
 */
const stretches: readonly Stretch[] = ['failed', 'pending', 'before', 'after'];

export interface Found {
  readonly message: ListedMessage;
  readonly row: Row;
  /** The same for a message's outbox row and all its inbox rows. */
  readonly identity: string;
  readonly archived: boolean;
  /** It was found by an id of its own, and not by its correlation id. */
  readonly exact: boolean;
}

/** Collects the rows of one trace, and remembers where its last search stopped. */
export class Finder {
  readonly archive: ArchiveAccess;
  stopped: SearchStop | null = null;
  /** More messages matched than were loaded. */
  overflowed = false;
  readonly #store: Operations;
  readonly #rows: number;
  readonly #found = new Map<string, Found>();

  constructor(store: Operations, rows: number, archive: ArchiveAccess) {
    this.#store = store;
    this.#rows = rows;
    this.archive = archive;
  }

  get all(): Found[] {
    return [...this.#found.values()];
  }

  get exact(): Found[] {
    return this.all.filter(({ exact }) => exact);
  }

  async byIds(ids: readonly string[]): Promise<void> {
    for (const id of ids) for (const box of boxes) await this.#load(box, id, true);
    await this.#fromArchive(ids, true);
  }

  async byEnding(ending: string): Promise<void> {
    for (const box of boxes) {
      const { ids } = await this.#store.idsEndingIn(box, { ending, rows: this.#rows, most: MAX_MESSAGES });
      for (const id of ids) await this.#load(box, id, true);
    }
  }

  /** Looks each text up as the `jobKey` of each type. It leaves room in the trace for the Failed messages of a search. */
  async byJobKeys(texts: readonly string[]): Promise<void> {
    const lanes = await this.#store.lanes('inbox');
    const types = new Map(lanes.map((row) => [JSON.stringify(laneOf('inbox', row)), row]));
    const keys = [...types.values()].flatMap((row) => {
      const [consumer, source] = [row.text('consumer'), jobSource(row.text('message_type'))];
      return texts.map((partitionKey) => ({ consumer, source, partitionKey }));
    });
    const jobs = await this.#store.newestJobs(keys, NEWEST_JOBS);
    this.overflowed ||= jobs.length > MAX_MESSAGES / 2;
    for (const job of jobs.slice(0, MAX_MESSAGES / 2)) await this.#load('inbox', job.text('id'), true);
  }

  /** Adds the archived outbox rows of the inbox rows found so far. */
  async archived(): Promise<void> {
    const ids = this.all
      .filter(({ message }) => message.lane.box === 'inbox')
      .map(({ identity }) => identity);
    await this.#fromArchive(ids.filter(isUuid), false);
  }

  /** Reads a bounded number of rows of each stretch, because no index holds a correlation id. */
  async search(clues: Clues): Promise<void> {
    const query = { ...clues, rows: this.#rows, most: MAX_MESSAGES + MAX_SOURCES };
    const hits = new Map<string, { box: Box; id: string; exact: boolean }>();
    const sources = new Set([OWN_SOURCE]);
    const cut: { stretch: Stretch; row: Row }[] = [];
    for (const stretch of stretches) {
      for (const box of boxes) {
        for (const [at, row] of (await this.#store.search({ ...query, box, stretch })).entries()) {
          const [id, source] = [row.textOrNull('id'), row.textOrNull('source')];
          if (id !== null) hits.set(`${box} ${id}`, { box, id, exact: row.flag('exact') });
          if (source !== null) sources.add(source);
          if (at === 0 && row.number('seen') >= this.#rows) cut.push({ stretch, row });
        }
      }
    }
    this.stopped = cut.length > 0 ? stopAt(cut, this.#rows) : null;
    this.overflowed ||= hits.size > MAX_MESSAGES;
    const exactFirst = [...hits.values()].sort((a, b) => Number(b.exact) - Number(a.exact));
    for (const { box, id, exact } of exactFirst.slice(0, MAX_MESSAGES)) await this.#load(box, id, exact);
    await this.#byExternalIds(
      clues.externalIds.slice(0, MAX_EXTERNAL_IDS),
      [...sources].slice(0, MAX_SOURCES),
    );
  }

  /** Looks up each external id in each source. An index covers that pair, so this finds messages of any age. */
  async #byExternalIds(ids: readonly string[], sources: readonly string[]): Promise<void> {
    for (const source of sources) {
      for (const externalMessageId of ids) {
        for (const row of await this.#store.show('inbox', { source, externalMessageId, payload: false }))
          this.#keep('inbox', row, { exact: true, archived: false });
      }
    }
  }

  async #load(box: Box, id: string, exact: boolean): Promise<void> {
    if (this.#found.has(`${box} ${id}`)) return;
    for (const row of await this.#store.show(box, { id, payload: false }))
      this.#keep(box, row, { exact, archived: false });
  }

  async #fromArchive(ids: readonly string[], exact: boolean): Promise<void> {
    if (this.archive !== 'searched' || ids.length === 0) return;
    for (const row of await this.#store.archived(ids, MAX_MESSAGES))
      this.#keep('outbox', row, { exact, archived: true });
  }

  #keep(box: Box, row: Row, how: Pick<Found, 'exact' | 'archived'>): void {
    const message = listed(box, row);
    // An archived id can be added, and archived, again.
    const key = how.archived ? `archive ${message.id} ${message.endedAt}` : `${box} ${message.id}`;
    if (!this.#found.get(key)?.exact)
      this.#found.set(key, { ...how, message, row, identity: identityOf(message, row) });
  }
}

/**
 * Returns a value that is the same for all rows of one message. A UUID identifies a message everywhere. Another
 * external id, such as 4711, does so only together with its source.
 */
function identityOf({ id, source, externalMessageId }: ListedMessage, row: Row): string {
  const senders: unknown = Object(jsonOf(row.textOrNull('headers')))[names.id];
  const ids = externalMessageId === null ? [id] : [String(senders), externalMessageId];
  return ids.find(isUuid)?.toLowerCase() ?? JSON.stringify([source, externalMessageId]);
}

/** The time range that was read in both boxes. */
function stopAt(cut: readonly { stretch: Stretch; row: Row }[], rows: number): SearchStop {
  const edges = (side: Stretch) =>
    cut
      .filter(({ stretch }) => stretch === side)
      .map(({ row }) => row.text('edge'))
      .sort();
  return {
    rows,
    unfinished: cut.some(({ stretch }) => stretch === 'failed' || stretch === 'pending'),
    from: edges('before').at(-1) ?? null,
    to: edges('after')[0] ?? null,
  };
}
