/** In 0.1.0, `relaybox/testing` was the store suite. */
import type { Settlement, Unpublished } from '../outbox/store/store.ts';

export {
  /** @deprecated Import it from `relaybox/store-suite`. */
  type AfterSuccess,
  /** @deprecated Import it from `relaybox/store-suite`. */
  asClaimed,
  /** @deprecated Import it from `relaybox/store-suite`. */
  asClaimedInbox,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ClaimedInboxMessage,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ClaimedOutboxMessage,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ClaimRequest,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ClaimResult,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ContractCase,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type FailedHandling,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ForeignInboxRow,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ForeignOutboxRow,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type InboxFault,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type InboxHarness,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type InboxIdentity,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type InboxRowView,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type InboxSettleResult,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type InboxStore,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type IngestResult,
  /** @deprecated Import it from `relaybox/store-suite`. */
  inboxFaults,
  /** @deprecated Import it from `relaybox/store-suite`. */
  inboxStoreContract,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type LaneLease,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type MemoryTx,
  /** @deprecated Import it from `relaybox/store-suite`. */
  memoryInbox,
  /** @deprecated Import it from `relaybox/store-suite`. */
  memoryOutbox,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type NewInboxRow,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type OnFailedKey,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type OutboxFault,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type OutboxHarness,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type OutboxRowView,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type OutboxStore,
  /** @deprecated Import it from `relaybox/store-suite`. */
  outboxFaults,
  /** @deprecated Import it from `relaybox/store-suite`. */
  outboxStoreContract,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type Probe,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ProducerTransaction,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ReadRequest,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type ReadResult,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type Settlement,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type SettleOptions,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type SettleResult,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type Transaction,
  /** @deprecated Import it from `relaybox/store-suite`. */
  type TransactionLimits,
} from '../store-suite/index.ts';
export { InboxTables, MemoryInboxStore, MemoryOutboxStore, OutboxTables } from './memory.ts';
export type { DueLane } from './outbox-store.ts';

/** @deprecated Use `Settlement['failed'][number]` from `relaybox/store-suite`. */
export type FailedAttempt = Settlement['failed'][number];
/** @deprecated Use `Unpublished` from `relaybox/store-suite`. */
export type RejectedMessage = Unpublished;
