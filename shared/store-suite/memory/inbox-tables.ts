import { randomUUID } from 'node:crypto';
import type { NewInboxRow } from '../../inbox/store/store.ts';
import { State } from '../../message/message.ts';
import type { InboxIdentity } from '../inbox/harness.ts';
import type { InboxFault } from './faults.ts';
import { change, type MemoryRecord, MemoryTables, now, pendingRecord } from './record.ts';
import type { MemoryTransaction } from './transaction.ts';

export interface InboxRecord extends MemoryRecord {
  row: NewInboxRow;
  readonly rowId: string;
  /** Its source and partition key. */
  readonly keyName: string | undefined;
  lostLeases: number;
  finalAttempt?: number | null;
  wasUnavailable?: boolean;
  throttles?: number;
  waits?: number;
  replays?: number;
  lockToken?: string | null;
  /** An open transaction has marked the row, so other workers skip it. */
  marked?: boolean;
}

export class InboxTables extends MemoryTables<InboxFault> {
  readonly rows: InboxRecord[] = [];
  readonly paused = new Set<string>();
  /** Unavailable types, with the time of their next probe. */
  readonly outages = new Map<string, { readonly failures: number; until: number }>();
  /** When the hold of each throttled type ends. */
  readonly holds = new Map<string, number>();
  readonly startLogs = new Map<string, string>();
  readonly effects: string[] = [];
  /** Receipts, each with the transaction that holds it until it ends. */
  readonly receipts = new Map<string, { holder: MemoryTransaction; content: Buffer | undefined }>();
  /** The transaction that last added each identity. */
  readonly adders = new Map<string, MemoryTransaction>();
  readonly #byIdentity = new Map<string, InboxRecord>();

  insert(row: NewInboxRow): InboxRecord {
    const keyName = row.partitionKey === null ? undefined : JSON.stringify([row.source, row.partitionKey]);
    const record = {
      ...pendingRecord,
      row,
      keyName,
      rowId: randomUUID(),
      sequence: this.rows.length,
      lostLeases: 0,
    };
    if (row.failedReason !== null)
      change(record, { state: State.Failed, lastError: row.failedReason, ended: true });
    this.rows.push(record);
    if (!this.find(row)) this.#byIdentity.set(this.identity(row), record);
    return record;
  }

  find(identity: InboxIdentity): InboxRecord | undefined {
    return this.#byIdentity.get(this.identity(identity));
  }

  identity({ consumer, source, externalMessageId }: InboxIdentity): string {
    let id = externalMessageId;
    if (this.broken('dedup folds case')) id = id.toLowerCase();
    if (this.broken('dedup ignores trailing spaces')) id = id.trimEnd();
    return JSON.stringify([this.broken('dedup ignores the consumer') ? '' : consumer, source, id]);
  }

  /** The unfinished and blocking rows of the record's key, in order. */
  key({ row }: InboxRecord): InboxRecord[] {
    return this.rows.filter(
      (other) =>
        other.row.partitionKey === row.partitionKey &&
        other.row.consumer === row.consumer &&
        other.row.source === row.source &&
        (other.state < 2 || other.blocksKey) &&
        (other.row.messageType === row.messageType || !this.broken('keys are ordered within a type only')),
    );
  }

  /** The unfinished rows that `wanted` accepts, but only the first of each key. No later one can be its head. */
  fronts(wanted: (record: InboxRecord) => boolean): InboxRecord[] {
    const unfinished = this.rows.filter((record) => record.state < 2 && wanted(record));
    const keys = Map.groupBy(unfinished, (record) => record.keyName ?? record);
    return [...keys.values()].flatMap((ofKey) => ofKey.slice(0, 1));
  }

  /** The type of the key's next message after this record, if it can be claimed. */
  nextTypes(record: InboxRecord): string[] {
    if (record.row.partitionKey === null || record.blocksKey) return [];
    const next = this.key(record).find((other) => other !== record && !other.marked);
    return next && next.state < 2 ? [next.row.messageType] : [];
  }
}

export function isLeased(record: InboxRecord): boolean {
  return record.state === State.Processing && (record.lockedUntil > now() || record.marked === true);
}
