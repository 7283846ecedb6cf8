/** What the application's code gets from a transaction that Relaybox manages. */
import type { Get, JobStatus } from '../../inbox/add/status.ts';
import type { Add } from '../../message/add.ts';
import type { Catalogue, NewMessageOf } from '../../message/catalogue.ts';
import type { InboxMessageId, NewInboxMessage, NewInboxMessageOf } from '../../message/inbox-message.ts';
import type { CancelResult, NewMessage } from '../../message/message.ts';

/** The `outbox` that you get in a handler, in `withTransaction` and behind `transactional()`. It works in their transaction. */
export interface BoundOutbox<Messages extends Catalogue = Catalogue> {
  /**
   * Adds a message for the relay to publish. It is published if the transaction commits, and never if it rolls back.
   * {@link NewMessage} has the fields.
   *
   * A list has up to 100,000 messages, and takes one round trip per 1,000 messages or 8 MiB. All are checked before any
   * is written.
   *
   * @signature `outbox.add(message: NewMessage): Promise<AddResult>`
   * @signature `outbox.add(messages: NewMessage[]): Promise<AddResult[]>`
   * @throws {MessageRefused} before anything is written, if the message could never be delivered
   * @throws {MessageRefused} if its id belongs to a message of another type, destination or tenant
   * @example
   * await withTransaction(async ({ outbox }) => {
   *   await outbox.add({ destination: 'orders', messageType: 'order.placed', payload: { orderId } });
   * });
   */
  readonly add: Add<[], NewMessageOf<Messages>>;
  /**
   * Removes a message that is still waiting for its `sendAt` or `delaySeconds`. If this returns `cancelled` and the
   * transaction commits, the message is never published, and its id can be added again. If two transactions cancel one
   * id, the second waits for the first to end.
   *
   * @example
   * const { id } = await withTransaction(({ outbox }) =>
   *   outbox.add({ destination: 'orders', messageType: 'order.expired', payload: { orderId }, delaySeconds: 3600 }),
   * );
   * // Store the id. Later, when the order is paid:
   * const result = await withTransaction(({ outbox }) => outbox.cancel(id));
   */
  cancel(id: string): Promise<CancelResult>;
}

/** The `inbox` that you get in a handler, in `withTransaction` and behind `transactional()`. It works in their transaction. */
export interface BoundInbox<Messages extends Catalogue = Catalogue> {
  /**
   * Adds a job, or a message that you have received, for this service's own handlers. It is handled if the transaction
   * commits, and never if it rolls back. {@link NewInboxMessage} has the fields.
   *
   * A list has up to 100,000 messages, and takes one round trip per 1,000 messages or 8 MiB. All are checked before any
   * is written.
   *
   * @signature `inbox.add(message: NewInboxMessage): Promise<AddResult>`
   * @signature `inbox.add(messages: NewInboxMessage[]): Promise<AddResult[]>`
   * @throws {MessageRefused} before anything is written, if the message could never be delivered
   * @throws {MessageRefused} if its id belongs to a message of another type or tenant
   * @example
   * await withTransaction(async ({ inbox }) => {
   *   await inbox.add({
   *     messageType: 'reminder.due',
   *     payload: { invoiceId },
   *     delaySeconds: 3600,
   *     tenant: customerId,
   *     jobKey: invoiceId, // names the job for inbox.cancel and inbox.get, and must be unique across tenants
   *   });
   * });
   */
  readonly add: Add<[], NewInboxMessageOf<Messages>>;
  /**
   * Removes a job that is still waiting for its `sendAt` or `delaySeconds`. If this returns `cancelled` and the
   * transaction commits, no handler ever gets the job, and its id can be added again. Name it by `{ id }`, with the
   * `source` if it has one, or by `{ messageType, jobKey }`. You don't pass its tenant.
   *
   * With `messageType` and `jobKey`, it removes the job that no worker has claimed, even a due one, and ends the key's
   * schedule. It is `too-late` if a claimed or Failed job holds the key. That job stays, but the schedule still ends.
   * A schedule's id cancels it in the same way. To move a job, only add its `jobKey` again.
   *
   * A job that has run is `too-late`, also while it waits for a retry or after `NotYet`, and so is a discarded one. It
   * may already have made its call. So let its handler finish, and check your own table before it polls again or adds
   * the next job.
   *
   * @example
   * await withTransaction(async ({ inbox }) => {
   *   const result = await inbox.cancel({ messageType: 'reminder.due', jobKey: invoiceId });
   *   if (result === 'too-late') console.log('The reminder may have been sent');
   * });
   */
  cancel(message: InboxMessageId<Messages>): Promise<CancelResult>;
  /**
   * Reads a job's {@link JobStatus}, without locking it. A `jobKey` names its newest stored job, so after a cancel it can
   * name an earlier, finished one. The answer is undefined if the job was never added, was cancelled or replaced, or if
   * retention has removed it.
   *
   * A list has up to 100,000 jobs, and takes one round trip. The answers are in its order.
   *
   * @signature `inbox.get(job: InboxMessageId): Promise<JobStatus | undefined>`
   * @signature `inbox.get(jobs: InboxMessageId[]): Promise<(JobStatus | undefined)[]>`
   * @example
   * await withTransaction(async ({ inbox }) => {
   *   const job = await inbox.get({ messageType: 'reminder.due', jobKey: invoiceId });
   *   if (job?.state === 'waiting') console.log('The reminder is due at', job.dueAt);
   * });
   */
  readonly get: Get<[], Messages>;
}

/** Both boxes, bound to one transaction. */
export interface BoundBoxes<Messages extends Catalogue = Catalogue> {
  readonly outbox: BoundOutbox<Messages>;
  readonly inbox: BoundInbox<Messages>;
}

/** `Tools`, for any type of transaction. */
export interface TransactionTools<Tx, Messages extends Catalogue = Catalogue> extends BoundBoxes<Messages> {
  /** The transaction, in the driver's own form. It begins at its first use. */
  readonly tx: Tx;
}
