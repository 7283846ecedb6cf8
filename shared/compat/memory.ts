/** The in-memory stores with the methods and the names of faults that 0.1.0 had. */
import type { ClaimedInboxMessage, Receipt } from '../inbox/store/store.ts';
import { State } from '../message/message.ts';
import type { FullInboxHarness } from '../store-suite/inbox/harness.ts';
import type * as faults from '../store-suite/memory/faults.ts';
import { memoryInbox as currentInbox } from '../store-suite/memory/inbox-harness.ts';
import { MemoryInboxStore as CurrentInboxStore } from '../store-suite/memory/inbox-store.ts';
import { InboxTables as CurrentInboxTables } from '../store-suite/memory/inbox-tables.ts';
import { outboxHarness } from '../store-suite/memory/outbox-harness.ts';
import { MemoryOutboxStore as CurrentOutboxStore } from '../store-suite/memory/outbox-store.ts';
import { OutboxTables as CurrentOutboxTables } from '../store-suite/memory/outbox-tables.ts';
import type { MemoryTransaction, MemoryTx } from '../store-suite/memory/transaction.ts';
import type { FullOutboxHarness } from '../store-suite/outbox/harness.ts';
import type { Transaction } from '../transaction/transaction.ts';
import {
  type BucketOf,
  type DueLane,
  dueLanes,
  type OldOutboxMethods,
  secondsToNextDue,
} from './outbox-store.ts';
import type { OutboxRowView } from './store-suite.ts';

/** @deprecated Use the name on the right. */
const oldOutboxFaults = {
  'duplicate add answers added': 'a duplicate counts as added',
  'a key is not held': 'a key is not parked',
  'a key is stepped over and passed': 'followers overtake their head',
  'an open lane is read': 'an unavailable lane is read',
  'the probe is anybody’s': 'every worker gets the probe',
} as const;

/** @deprecated Use the name on the right. */
const oldInboxFaults = {
  'expired claimed in company': 'expired messages are claimed in a batch',
  'a key is in two hands after a requeue': 'a key is leased twice after a requeue',
} as const;

/** A fault that the in-memory outbox store can be given. */
export type OutboxFault = faults.OutboxFault | keyof typeof oldOutboxFaults;
/** A fault that the in-memory inbox store can be given. */
export type InboxFault = faults.InboxFault | keyof typeof oldInboxFaults;

function renamed<Fault extends string>(
  given: Iterable<string>,
  names: Readonly<Record<string, Fault>>,
): Fault[] {
  return Array.from(given, (name) => names[name] ?? (name as Fault));
}

/** Tells whether a fault is among `given`, under either of its names. */
function amongRenamed(
  given: Iterable<string>,
  names: Readonly<Record<string, string>>,
): (fault: string) => boolean {
  const active = new Set(renamed(given, names));
  return (fault) => active.has(names[fault] ?? fault);
}

/** @deprecated Use `memoryOutbox` from `relaybox/store-suite`. */
export class OutboxTables extends CurrentOutboxTables {
  override readonly broken: (fault: OutboxFault) => boolean;

  constructor(faults: Iterable<OutboxFault> = []) {
    super();
    this.broken = amongRenamed(faults, oldOutboxFaults);
  }
}

/** @deprecated Use `memoryInbox` from `relaybox/store-suite`. */
export class InboxTables extends CurrentInboxTables {
  override readonly broken: (fault: InboxFault) => boolean;

  constructor(faults: Iterable<InboxFault> = []) {
    super();
    this.broken = amongRenamed(faults, oldInboxFaults);
  }
}

/** @deprecated Use the `store` of `memoryInbox` from `relaybox/store-suite`. */
export class MemoryInboxStore extends CurrentInboxStore {
  declare protected readonly tables: InboxTables;

  // A subclass can name only the port's type of transaction. Each one comes from `begin`.
  override markProcessed(
    transaction: Transaction<MemoryTx>,
    message: ClaimedInboxMessage,
  ): ReturnType<CurrentInboxStore['markProcessed']> {
    return super.markProcessed(transaction as MemoryTransaction, message);
  }

  override receive(transaction: Transaction<MemoryTx>, receipt: Receipt): Promise<boolean> {
    return super.receive(transaction as MemoryTransaction, receipt);
  }
}

/** @deprecated Use the `store` of `memoryOutbox` from `relaybox/store-suite`. */
export class MemoryOutboxStore extends CurrentOutboxStore implements OldOutboxMethods {
  declare protected readonly tables: OutboxTables;

  dueLanes(): Promise<readonly DueLane[]> {
    return dueLanes(this);
  }

  secondsToNextDue(): Promise<number | undefined> {
    return secondsToNextDue(this);
  }

  openLane(outage: Parameters<CurrentOutboxStore['markUnavailable']>[0]): Promise<boolean> {
    return this.markUnavailable(outage);
  }

  async bucketsOf(ids: readonly string[]): Promise<BucketOf[]> {
    return ids.flatMap((id) => {
      const record = this.tables.rows.get(id);
      return record && record.state < State.Processed
        ? { id, destination: record.row.destination, bucket: record.bucket }
        : [];
    });
  }
}

/** What `memoryOutbox` returns. */
export interface MemoryOutboxHarness extends FullOutboxHarness {
  readonly store: FullOutboxHarness['store'] & OldOutboxMethods;
  readonly another: FullOutboxHarness['store'] & OldOutboxMethods;
  inspect(id: string): Promise<Required<OutboxRowView> | undefined>;
}

/** A harness over a new in-memory outbox, optionally with deliberate faults. */
export async function memoryOutbox(faults: Iterable<OutboxFault> = []): Promise<MemoryOutboxHarness> {
  const tables = new OutboxTables(faults);
  const harness = outboxHarness(tables);
  return {
    ...harness,
    store: new MemoryOutboxStore(tables),
    another: new MemoryOutboxStore(tables),
    async inspect(id) {
      const row = await harness.inspect(id);
      return row && { ...row, held: row.parked || tables.rows.get(id)?.blocksKey === true };
    },
  };
}

/** A harness over a new in-memory inbox, optionally with deliberate faults. */
export function memoryInbox(faults: Iterable<InboxFault> = []): Promise<FullInboxHarness<MemoryTx>> {
  return currentInbox(renamed(faults, oldInboxFaults));
}
