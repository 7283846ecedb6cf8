import { defined } from '../../../core/input.ts';
import type { Deployment, Operations } from '../../port/port.ts';
import { NO_KEY } from '../../port/replays.ts';
import type { Row } from '../../port/rows.ts';
import { OUT_OF_TIME, WaitLimit } from '../../port/wait-limit.ts';
import type { RequestOf } from '../../requests/requests.ts';
import type { Changed, Refused, ReplayResponse } from '../../responses/index.ts';
import { inBatches, underLeases } from '../batches.ts';
import { noticeOf } from './notice.ts';
import { closingNotice } from './overtaken.ts';
import { type Candidate, candidateOf, pageOf } from './pages.ts';
import { BEHIND, LOCKED, refusal, refuseMissing } from './refusals.ts';

/** Makes one page of Processed messages due again. A message that is not replayed stops the rest of its key. */
export async function replay(
  store: Operations,
  request: RequestOf<'replay'>,
  deployment: Deployment,
): Promise<ReplayResponse> {
  const { dryRun, ids, after } = request;
  const waitLimit = new WaitLimit(request.waitSeconds, deployment.signal);
  const page = await pageOf(store, request, deployment);
  const { since, until, candidates } = page;
  // Skip messages that are already replayed. They are in the right order, so their keys' later messages may follow.
  const open = candidates.filter(({ row }) => !row.flag('again'));
  const wanted = unbroken(
    open,
    (one) => !page.stopped.includes(one.key) && refusal(one, until) === undefined,
  );
  const change = new Change(store, until, waitLimit);
  if (!dryRun) await change.apply(wanted);
  const replayed = dryRun ? new Set(wanted) : change.replayed;
  const stopped = new Set(page.stopped);
  const refused = await refuseMissing(store, page.missing);
  const changed: Changed[] = [];
  for (const one of candidates) {
    const { id, box, key, row } = one;
    if (replayed.has(one)) changed.push({ id, box, ...defined({ heldUp: page.heldUp(one) }) });
    else {
      const reason = refusal(one, until) ?? (stopped.has(key) ? BEHIND : (change.reasons.get(one) ?? LOCKED));
      refused.push({ id, reason });
      if (key !== NO_KEY && !row.flag('again')) stopped.add(key);
    }
  }
  const next = page.close(stopped);
  const opening = dryRun && after === undefined && { notice: await noticeOf(store, page, changed) };
  const closing = !dryRun && next === null && { notice: await closingNotice(store, page) };
  const outcomes = { changed: inOrderOf(ids, changed), refused: inOrderOf(ids, refused) };
  return { dryRun, ...outcomes, next, since, until, ...opening, ...closing };
}

/** The candidates of each key up to the first that does not pass. */
function unbroken(candidates: readonly Candidate[], passes: (candidate: Candidate) => boolean): Candidate[] {
  const stopped = new Set<string>();
  const kept: Candidate[] = [];
  for (const one of candidates) {
    if (!stopped.has(one.key) && passes(one)) kept.push(one);
    else if (one.key !== NO_KEY) stopped.add(one.key);
  }
  return kept;
}

/** The writes of one page. */
class Change {
  readonly replayed = new Set<Candidate>();
  /** Why a write left a message out, where that is known. */
  readonly reasons = new Map<Candidate, string | undefined>();
  readonly #stopped = new Set<string>();
  readonly #store: Operations;
  readonly #until: string;
  readonly #waitLimit: WaitLimit;

  constructor(store: Operations, until: string, waitLimit: WaitLimit) {
    this.#store = store;
    this.#until = until;
    this.#waitLimit = waitLimit;
  }

  async apply(wanted: readonly Candidate[]): Promise<void> {
    for (const [box, candidates] of Map.groupBy(wanted, (one) => one.box)) {
      if (box === 'outbox') await this.#outbox(candidates);
      else await this.#inbox(candidates);
      const left = candidates.filter((one) => !this.replayed.has(one) && !this.reasons.has(one));
      if (left.length > 0) await this.#explain(box, left);
    }
  }

  async #outbox(candidates: readonly Candidate[]): Promise<void> {
    const { outbox, replays } = this.#store;
    const among = (rows: readonly Row[]) => {
      const wanted = new Set(rows);
      return candidates.filter(({ row }) => wanted.has(row));
    };
    const rows = candidates.map(({ row }) => row);
    const busy = await underLeases(outbox.leases, rows, this.#waitLimit, async (lease, leased) => {
      const batch = among(leased);
      this.#note(batch, await replays.outbox(lease, idsOf(batch), this.#until, chooseFrom(batch)));
    });
    for (const one of among(busy)) this.reasons.set(one, this.#waitLimit.busyBucket());
  }

  /** A batch that runs into a lock is tried again key by key, so that a locked key holds up only itself. */
  async #inbox(candidates: readonly Candidate[]): Promise<void> {
    const { inbox, replays } = this.#store;
    const batches = inBatches(candidates);
    for (let next = batches.shift(); next; next = batches.shift()) {
      const batch = next.filter(({ key }) => !this.#stopped.has(key));
      if (batch.length === 0) continue;
      try {
        this.#note(batch, await replays.inbox(idsOf(batch), this.#until, chooseFrom(batch)));
      } catch (error) {
        if (!inbox.isLockTrouble(error)) throw error;
        const keys = Map.groupBy(batch, ({ key }) => key);
        if (keys.size === 1) this.#note(batch, []);
        else batches.unshift(...keys.values());
      }
      if (this.#waitLimit.isOver) break;
    }
    for (const one of batches.flat()) this.reasons.set(one, OUT_OF_TIME);
  }

  #note(batch: readonly Candidate[], changed: readonly Row[]): void {
    const ids = new Set(changed.map((row) => row.text('id')));
    for (const one of unbroken(batch, ({ id }) => ids.has(id))) this.replayed.add(one);
    for (const one of batch) if (one.key !== NO_KEY && !this.replayed.has(one)) this.#stopped.add(one.key);
  }

  /** Finds out why these messages were not replayed. It reads them again, because they may have changed meanwhile. */
  async #explain(box: Candidate['box'], left: readonly Candidate[]): Promise<void> {
    const rows = await this.#store.replays.select({ box, ids: idsOf(left), until: this.#until }, left.length);
    const now = new Map(rows.map((row) => [row.text('id'), refusal(candidateOf(box, row), this.#until)]));
    const gone = idsOf(left).filter((id) => !now.has(id));
    for (const { id, reason } of await refuseMissing(this.#store, gone)) now.set(id, reason);
    for (const one of left) this.reasons.set(one, now.get(one.id));
  }
}

function chooseFrom(batch: readonly Candidate[]) {
  return (locked: ReadonlySet<string>) => idsOf(unbroken(batch, ({ id }) => locked.has(id)));
}

function idsOf(candidates: readonly Candidate[]): string[] {
  return candidates.map(({ id }) => id);
}

/** Given ids are answered in the order in which they were given. */
function inOrderOf<Outcome extends Changed | Refused>(
  ids: readonly string[] | undefined,
  outcomes: Outcome[],
) {
  const byId = Map.groupBy(outcomes, ({ id }) => id);
  return ids?.flatMap((id) => byId.get(id) ?? []) ?? outcomes;
}
