import type { Identity } from '../../shared/inbox/store/new-row.ts';
import type { NewInboxRow } from '../../shared/inbox/store/store.ts';
import { type CancelResult, State } from '../../shared/message/message.ts';
import { type InboxRecord, InboxTables } from '../../shared/store-suite/memory/inbox-tables.ts';
import { change, now } from '../../shared/store-suite/memory/record.ts';
import type { MemoryTransaction } from '../../shared/store-suite/memory/transaction.ts';

/** The in-memory inbox, with what only the engines' routines can do: delay a job, and cancel it. */
export class JobTables extends InboxTables {
  /** A row's place is its sequence, so a cancelled one stays as Discarded. It has lost its id. */
  readonly #cancels = new Map<InboxRecord, MemoryTransaction>();
  readonly #createdAt: number[] = [];

  override insert(row: NewInboxRow): InboxRecord {
    const record = super.insert(row);
    this.#createdAt.push(now());
    const delayMs = row.sendAt ? Date.parse(row.sendAt) - Date.now() : (row.delaySeconds ?? 0) * 1000;
    if (delayMs > 0) record.nextAt = now() + delayMs;
    return record;
  }

  createdAt({ sequence }: InboxRecord): number {
    return this.#createdAt[sequence] as number;
  }

  override find(identity: Identity): InboxRecord | undefined {
    const record = super.find(identity);
    const cancel = record && this.#cancels.get(record)?.state;
    return cancel === 'open' || cancel === 'committed' ? undefined : record;
  }

  cancel(transaction: MemoryTransaction, identity: Identity): CancelResult {
    const record = this.find(identity);
    if (!record) return 'unknown';
    const untried = record.state === State.Pending && record.retryCount === 0 && record.lastError === null;
    if (!untried || (record.nextAt ?? 0) <= now()) return 'too-late';
    transaction.use(() => change(record, { state: State.Discarded, ended: true, nextAt: null }));
    this.#cancels.set(record, transaction);
    return 'cancelled';
  }

  /** True while an open cancel locks the row, so that claims skip it. */
  isBeingCancelled(record: InboxRecord | undefined): boolean {
    return record !== undefined && this.#cancels.get(record)?.state === 'open';
  }
}
