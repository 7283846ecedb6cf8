/**
 * Pages through messages in the order of their sequence.
 *
 * No index has that order. A sort for each page would make a change quadratic, and one sort of millions of rows would
 * outlast its statement. So the selection is cut into slices, and the front of each slice is noted. A read then merges
 * only the slices that can reach its front, and this process keeps the result for many pages. A request that reaches
 * another process begins again, from its cursor.
 *
 * Going backwards, the pages never reach a message that is added meanwhile, such as the next job of a series. A further
 * *round* can take those. It goes back only to where the previous round began.
 */
import { randomUUID } from 'node:crypto';
import { Deadline } from '../../core/deadline.ts';
import type { ListQuery, Operations, SequencePlace } from '../port/port.ts';
import { closingTime } from '../port/wait-limit.ts';
import { sliceOf } from '../reading/slices.ts';
import { demand } from '../requests/requests.ts';

/** How many ids one read sorts. */
const READ_AHEAD = 100_000;
/** How many commands can take turns on one process without losing their ids. */
const MAX_KEPT = 3;
/** After this long, a request that is still cutting slices returns an empty page. */
const SURVEY_MS = 15_000;
/** The parts of a `Position`, and a random one. */
const CURSOR = /^(-?\d{1,19})?\.([\da-f-]{36})?\.(-?\d{1,19})?\.(-?\d{1,19})?\.[\da-f-]{36}$/;

interface Slice {
  readonly query: ListQuery;
  /** No message of the slice comes before this one. */
  readonly front: SequencePlace;
}

/** What a cursor stands for. */
interface Position {
  /** The last message that a page of this round has had. */
  readonly last?: SequencePlace | undefined;
  /** The sequence with which this round began. */
  readonly top?: bigint | undefined;
  /** The sequence with which the previous round began. */
  readonly floor?: bigint | undefined;
}

/** By the cursor of the next page. */
const kept = new Map<string, Pager>();

export interface SequenceRequest {
  /** The selection, in the order of its index. */
  readonly query: ListQuery;
  readonly backwards: boolean;
  /** Adds rounds until one needs only a single page. */
  readonly catchesUp: boolean;
  readonly after: string | undefined;
  readonly limit: number;
}

export interface SequencePage {
  /** They may be stale, so check them again. The last page is never full, so the caller can add to it. */
  readonly ids: readonly string[];
  readonly next: string | null;
  /** The next page begins another round. */
  readonly endsRound?: true;
}

export async function pageBySequence(store: Operations, request: SequenceRequest): Promise<SequencePage> {
  const { after = '', limit } = request;
  const pager = kept.get(after) ?? new Pager(request);
  kept.delete(after);
  const isReady = await pager.survey(store);
  const isFirst = pager.position.last === undefined;
  const page = isReady ? await pager.take(store, limit) : [];
  const ids = page.map(({ id }) => id);
  if (isReady && page.length < limit) {
    if (isFirst || !request.catchesUp) return { ids, next: null };
    return { ids, next: cursorAt({ floor: pager.position.top }), endsRound: true };
  }
  const next = cursorAt(pager.position);
  kept.set(next, pager);
  for (const cursor of [...kept.keys()].slice(0, -MAX_KEPT)) kept.delete(cursor);
  return { ids, next };
}

/** The random part tells two commands apart that have reached the same message. */
function cursorAt({ last, top, floor }: Position): string {
  return [last?.sequence, last?.id, top, floor, randomUUID()].join('.');
}

function positionOf(cursor: string): Position {
  const parts = CURSOR.exec(cursor);
  demand(parts, 'The cursor must come from an earlier page of the same list.');
  const [, sequence, id, ...bounds] = parts;
  const [top, floor] = bounds.map((bound) => (bound === undefined ? undefined : BigInt(bound)));
  return { last: sequence && id ? { sequence: BigInt(sequence), id } : undefined, top, floor };
}

class Pager {
  position: Position;
  readonly #backwards: boolean;
  /** The part of the selection that has not been cut into slices yet. */
  #uncut: ListQuery | undefined;
  /** The slices that may have messages beyond `#ahead`. */
  #slices: Slice[] = [];
  #ahead: SequencePlace[] = [];

  constructor({ query, backwards, after }: SequenceRequest) {
    this.position = after === undefined ? {} : positionOf(after);
    this.#backwards = backwards;
    this.#uncut = query;
  }

  /** Cuts the selection into slices. Returns false if that needs another request. */
  async survey(store: Operations): Promise<boolean> {
    const deadline = Deadline.in(Math.min(SURVEY_MS, closingTime().remainingMs() / 2));
    while (this.#uncut) {
      const query = await sliceOf(store, this.#uncut);
      const [front] = await this.#sorted(store, query, this.position.last, 1);
      if (front) this.#slices.push({ query, front });
      this.#uncut = query.through && { ...query, after: query.through };
      if (this.#uncut && deadline.remainingMs() <= 0) return false;
    }
    return true;
  }

  async take(store: Operations, count: number): Promise<SequencePlace[]> {
    if (this.#ahead.length < count && this.#slices.length > 0) await this.#readAhead(store);
    const page = this.#ahead.splice(0, count);
    const { last, top, floor } = this.position;
    this.position = { last: page.at(-1) ?? last, top: top ?? page[0]?.sequence, floor };
    return page;
  }

  async #readAhead(store: Operations): Promise<void> {
    const after = this.#ahead.at(-1) ?? this.position.last;
    const finished = new Set<Slice>();
    let merged: SequencePlace[] = [];
    for (const slice of this.#slices.sort((a, b) => this.#compare(a.front, b.front))) {
      const end = merged[READ_AHEAD - 1];
      if (end && this.#compare(end, slice.front) < 0) break;
      const places = await this.#sorted(store, slice.query, after, READ_AHEAD);
      if (places.length === 0) finished.add(slice);
      merged = [...merged, ...places].sort((a, b) => this.#compare(a, b)).slice(0, READ_AHEAD);
    }
    // A read that is not full has reached the end of every slice.
    this.#slices = merged.length < READ_AHEAD ? [] : this.#slices.filter((slice) => !finished.has(slice));
    this.#ahead = [...this.#ahead, ...merged];
  }

  async #sorted(
    store: Operations,
    slice: ListQuery,
    from: SequencePlace | undefined,
    limit: number,
  ): Promise<SequencePlace[]> {
    const rows = await store.sequences({ ...slice, backwards: this.#backwards, from, limit });
    const places = rows.map((row) => ({ sequence: BigInt(row.text('sequence')), id: row.text('id') }));
    const { floor } = this.position;
    return floor === undefined ? places : places.filter(({ sequence }) => sequence > floor);
  }

  #compare(a: SequencePlace, b: SequencePlace): number {
    const order = Number(a.sequence - b.sequence) || (a.id < b.id ? -1 : 1);
    return this.#backwards ? -order : order;
  }
}
