import { randomUUID } from 'node:crypto';
import { killedReason } from '../../inbox/store/claim.ts';
import { markFollowed } from '../../inbox/store/keys.ts';
import { type FailureRow, failureRow, hasFailedBefore, ON_FAILED_TRIES } from '../../inbox/store/settle.ts';
import {
  asClaimedInbox,
  type ClaimedInboxMessage,
  type ClaimRequest,
  type ClaimResult,
  type InboxLane,
} from '../../inbox/store/store.ts';
import { State } from '../../message/message.ts';
import { type InboxRecord, type InboxTables, isLeased } from './inbox-tables.ts';
import { change, now } from './record.ts';

/** The claiming half of the in-memory inbox store. */
export class MemoryClaims {
  protected readonly tables: InboxTables;

  constructor(tables: InboxTables) {
    this.tables = tables;
  }

  async claim(request: ClaimRequest): Promise<ClaimResult> {
    const lane = laneName(request);
    const nothing = { messages: [], alone: false, ended: 0, nextTypes: this.#applyKeyPolicy(request) };
    if (this.tables.paused.has(lane) && !this.tables.broken('pause ignored')) return nothing;
    if ((this.tables.holds.get(lane) ?? 0) > now() && !this.tables.broken('a throttled type is claimed'))
      return nothing;
    const outage = this.tables.outages.get(lane);
    if (outage && outage.until > now() && !this.tables.broken('an unavailable type is claimed'))
      return nothing;
    const due = this.tables
      .fronts((record) => this.#wanted(record, request))
      .filter((record) => this.#claimable(record));
    const lost = due.find(({ state, lostLeases }) => state === State.Processing || lostLeases > 0);
    if (lost?.state === State.Processing && this.#exhausted(lost, request))
      return this.#giveUp(lost, request);
    const alone = lost !== undefined && !this.tables.broken('expired messages are claimed in a batch');
    if (due.length === 0) this.tables.outages.delete(lane);
    if (!outage || due.length === 0) {
      const records = alone ? [lost] : [...due, ...this.#followers(due, request)];
      const messages = markFollowed(this.#take(records, request));
      const more = messages.length < Math.min(records.length, request.limit);
      return { ...nothing, messages, alone, ...lostAgain(lost), ...(more && { more }) };
    }
    if (!this.tables.broken('every worker gets a probe')) outage.until = now() + request.leaseMs;
    const { failures } = outage;
    const messages = this.#take(alone ? [lost] : due.splice(-(failures % due.length), 1), request);
    return { ...nothing, messages, alone, ...lostAgain(lost), probe: { failures } };
  }

  /** What directly follows these heads and has never been tried. The keys take turns. */
  #followers(heads: readonly InboxRecord[], request: ClaimRequest): InboxRecord[] {
    const { perKey = 1 } = request;
    const untried = (record: InboxRecord): boolean =>
      this.#wanted(record, request) &&
      record.state === State.Pending &&
      record.lostLeases === 0 &&
      record.lastError === null &&
      (record.nextAt ?? 0) <= now();
    const placed = heads.flatMap((head) => {
      if (perKey === 1 || head.keyName === undefined) return [];
      const front = this.tables.key(head).slice(0, perKey);
      const end = front.findIndex((record) => !untried(record));
      return front.slice(1, end < 0 ? undefined : end).map((record, place) => ({ record, place }));
    });
    return placed.sort((a, b) => a.place - b.place).map(({ record }) => record);
  }

  #applyKeyPolicy(request: ClaimRequest): string[] {
    if (this.tables.broken('a changed onFailedKey is ignored')) return [];
    const failed = this.tables.rows.filter(
      (record) => record.state === State.Failed && this.#wanted(record, request),
    );
    return failed.flatMap((record) => {
      const blocks = this.#blocks(record, request.onFailedKey === 'block');
      if (record.blocksKey === blocks) return [];
      change(record, { blocksKey: blocks });
      return this.tables.nextTypes(record);
    });
  }

  #giveUp(record: InboxRecord, request: ClaimRequest): ClaimResult {
    const message = claimed(record, '', record.retryCount);
    const exhausted = { message, reason: killedReason(record.lostLeases + 1), retryInSeconds: undefined };
    this.write(record, failureRow(exhausted, request));
    const nextTypes = record.ended ? this.tables.nextTypes(record) : [];
    return { messages: [], alone: false, ended: Number(record.ended), nextTypes, exhausted };
  }

  #wanted({ row }: InboxRecord, request: ClaimRequest): boolean {
    if (row.consumer !== request.consumer) return false;
    const { source = row.source } = request;
    if (row.source !== source && !this.tables.broken('sources are mixed')) return false;
    return row.messageType === request.messageType || this.tables.broken('lanes are mixed');
  }

  #exhausted(
    { retryCount, finalAttempt = null, lostLeases, row }: InboxRecord,
    request: ClaimRequest,
  ): boolean {
    if (this.tables.broken('lost leases never end')) return false;
    if (finalAttempt !== null) return retryCount >= finalAttempt + ON_FAILED_TRIES;
    return lostLeases > 0 && retryCount > (request.maxRetries ?? row.maxRetries);
  }

  #claimable(record: InboxRecord): boolean {
    if (isLeased(record)) return this.tables.broken('claims are shared');
    if (record.state === State.Processing && this.tables.broken('expired claims stay taken')) return false;
    if (record.nextAt !== null && record.nextAt > now()) return false;
    if (record.row.partitionKey === null) return true;
    const ofKey = this.tables.key(record);
    const busy = ofKey.some(isLeased) && !this.tables.broken('a key is leased twice after a requeue');
    return ofKey[0] === record && !busy;
  }

  #take(due: readonly InboxRecord[], request: ClaimRequest): ClaimedInboxMessage[] {
    const messages: ClaimedInboxMessage[] = [];
    let bytes = 0;
    for (const record of due) {
      const size = Buffer.byteLength(record.row.payload);
      if (messages.length >= request.limit) break;
      if (messages.length > 0 && bytes + size > request.maxBytes && !this.tables.broken('bytes ignored'))
        break;
      bytes += size;
      const expired = record.state === State.Processing ? 1 : 0;
      const counted = this.tables.broken('attempt not counted in the claim') ? 0 : 1;
      const lockToken = randomUUID();
      change(record, {
        row: { ...record.row, maxRetries: request.maxRetries ?? record.row.maxRetries },
        state: State.Processing,
        lockToken,
        lockedUntil: now() + request.leaseMs,
        nextAt: null,
        retryCount: record.retryCount + counted,
        lostLeases: record.lostLeases + expired,
        ...(expired && { wasUnavailable: false, throttles: 0 }),
      });
      messages.push(claimed(record, lockToken, record.retryCount + 1 - counted));
    }
    return messages;
  }

  /** Writes a failed attempt. */
  protected write(record: InboxRecord, row: FailureRow): void {
    const ended = row.state === State.Failed;
    change(record, {
      state: row.state,
      ended,
      nextAt:
        row.wait === null || this.tables.broken('failed is due at once') ? null : now() + row.wait * 1000,
      blocksKey: ended && this.#blocks(record, row.blocks_key),
      lastError: row.last_error,
      retryCount: row.retry_count,
      finalAttempt: row.final_attempt,
      wasUnavailable: row.entry?.unavailable === true,
      throttles: row.entry?.throttles ?? 0,
      waits: row.entry?.waits ?? 0,
      lostLeases: 0,
      lockToken: null,
    });
  }

  #blocks({ row }: InboxRecord, wanted: boolean): boolean {
    if (row.partitionKey === null || this.tables.broken('a blocked key goes on')) return false;
    return wanted || this.tables.broken('a skipped key waits');
  }
}

/** A lane's key in the tables' sets and maps. */
export function laneName({ consumer, messageType }: InboxLane): string {
  return `${consumer}/${messageType}`;
}

function claimed(record: InboxRecord, lockToken: string, attempt: number): ClaimedInboxMessage {
  const { row, rowId, wasUnavailable, throttles, replays, finalAttempt = null, lastError } = record;
  const { failedReason, headers, ...fields } = row;
  return asClaimedInbox({
    ...fields,
    rowId,
    lockToken,
    attempt,
    headers: headers ?? {},
    createdAt: new Date().toISOString(),
    ...(hasFailedBefore(lastError, throttles) && { failedBefore: true }),
    ...(wasUnavailable && { wasUnavailable }),
    ...(throttles && { throttles }),
    ...(replays && { replay: replays }),
    ...(finalAttempt !== null && { ending: { reason: lastError ?? '', finalAttempt } }),
  });
}

/** Call it once the record is claimed, which counts the lease that it has just lost. */
function lostAgain(record: InboxRecord | undefined): Pick<ClaimResult, 'lostAgain'> {
  return record !== undefined && record.lostLeases > 1 ? { lostAgain: true } : {};
}
