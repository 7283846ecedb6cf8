import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type {
  ClaimedInboxMessage,
  ClaimRequest,
  ClaimResult,
  FullInboxStore,
  InboxStore,
  NewInboxRow,
} from '../../inbox/store/store.ts';
import { LONG_MS, only, pluck } from '../case.ts';
import type { ForeignRow, RowView } from '../rows.ts';

/** An inbox row as the suite sees it. */
export interface InboxRowView extends RowView {
  readonly rowId: string;
}

/** What identifies an inbox message. */
export type InboxIdentity = Pick<NewInboxRow, 'consumer' | 'source' | 'externalMessageId'>;

/** An inbox row from another program. */
export type ForeignInboxRow = ForeignRow & Omit<InboxIdentity, 'consumer'>;

/** What you provide to test your inbox store. Each case gets a new harness with empty tables. */
export interface InboxHarness<Tx = unknown> {
  readonly store: InboxStore<Tx>;
  /** A second store on the same tables, standing in for another process. */
  readonly another: InboxStore<Tx>;
  inspect(identity: InboxIdentity): Promise<InboxRowView | undefined>;
  /** Writes an effect in a handler's transaction, such as a row in a test table. */
  write(tx: Tx, effect: string): Promise<void>;
  /** The effects that are committed. */
  effects(): Promise<readonly string[]>;
  insertForeignRow(row: ForeignInboxRow): Promise<void>;
  /** Requeues a Failed message, as an operator would. */
  requeue(identity: InboxIdentity): Promise<void>;
  /** Pauses a message type, as an operator would. */
  pause(consumer: string, messageType: string): Promise<void>;
  resume(consumer: string, messageType: string): Promise<void>;
  /** Cleans up, and rolls back transactions left open. */
  close(): Promise<void>;
}

/** A harness whose stores have the optional methods too, as `memoryInbox` returns it. */
export interface FullInboxHarness<Tx = unknown> extends InboxHarness<Tx> {
  readonly store: FullInboxStore<Tx>;
  readonly another: FullInboxStore<Tx>;
}

/** The default message type of the cases. */
export const TYPE = 'order.placed';

/** A message to ingest, with a random id. */
export function inboxRow(fields: Partial<NewInboxRow> = {}): NewInboxRow {
  return {
    consumer: '',
    source: 'shop',
    externalMessageId: randomUUID(),
    messageType: TYPE,
    payload: '{"orderId":"1"}',
    headers: null,
    correlationId: null,
    partitionKey: null,
    maxRetries: 5,
    failedReason: null,
    ...fields,
  };
}

export function inboxRows(count: number, fields: Partial<NewInboxRow> = {}): NewInboxRow[] {
  return Array.from({ length: count }, () => inboxRow(fields));
}

/** Stores and returns the rows, all of which must be new. */
export async function ingestNew(store: FullInboxStore, rows: readonly NewInboxRow[]) {
  assert.deepEqual(pluck(await store.ingest(rows), 'added'), Array(rows.length).fill(true));
  return rows;
}

export async function ingestOne(store: FullInboxStore, fields: Partial<NewInboxRow> = {}) {
  return only(await ingestNew(store, [inboxRow(fields)]));
}

/** Claims with generous limits. */
export async function claim(
  store: FullInboxStore,
  request: Partial<ClaimRequest> = {},
): Promise<ClaimResult> {
  return await store.claim({
    consumer: '',
    messageType: TYPE,
    limit: 100,
    maxBytes: 8 * 1024 * 1024,
    leaseMs: LONG_MS,
    onFailedKey: 'block',
    ...request,
  });
}

type Claim = Parameters<typeof claim>;
export const externalIds = (rows: readonly { externalMessageId: string }[]) =>
  pluck(rows, 'externalMessageId');
export const claimOnly = async (...args: Claim) => only((await claim(...args)).messages);
export const claimIds = async (...args: Claim) => externalIds((await claim(...args)).messages);
export const assertNoneDue = async (...args: Claim) => assert.deepEqual(await claimIds(...args), []);

/** Opens a transaction with generous limits. */
export function begin<Tx>(store: FullInboxStore<Tx>) {
  return store.begin({ idleMs: LONG_MS, lockMs: LONG_MS, statementMs: LONG_MS });
}

/** Commits one effect, named after the message, with its Processed mark. Returns the next types. */
export async function handle(harness: FullInboxHarness, message: ClaimedInboxMessage, store = harness.store) {
  const nextTypes = await tryHandle(harness, message, store);
  assert.ok(nextTypes, 'a message under a valid lease can be marked Processed');
  return nextTypes;
}

/** Like `handle`, but rolls back and returns undefined if the lease was lost. */
export async function tryHandle(
  harness: FullInboxHarness,
  message: ClaimedInboxMessage,
  store = harness.store,
) {
  const transaction = await begin(store);
  await harness.write(transaction.tx, message.externalMessageId);
  const marked = await store.markProcessed(transaction, message);
  if (marked) await transaction.commit();
  else await transaction.rollback();
  return marked?.nextTypes;
}

export async function fail(
  store: FullInboxStore,
  message: ClaimedInboxMessage,
  retryInSeconds: number | undefined,
  onFailedKey: 'block' | 'skip' = 'block',
) {
  return await store.markFailed([{ message, reason: 'it threw', retryInSeconds }], { onFailedKey });
}
