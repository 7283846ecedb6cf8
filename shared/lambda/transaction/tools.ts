/** What the application's code gets from a transaction that Relaybox manages. */
import type { Get, JobStatus } from '../../inbox/add/status.ts';
import type { Add } from '../../message/add.ts';
import type { Catalogue, NewMessageOf } from '../../message/catalogue.ts';
import type { InboxMessageId, NewInboxMessage, NewInboxMessageOf } from '../../message/inbox-message.ts';
import type { CancelResult, NewMessage } from '../../message/message.ts';

/** The outbox of a transaction that Relaybox manages. */
export interface BoundOutbox<Messages extends Catalogue = Catalogue> {
  /** Adds one message, or a list of them. {@link NewMessage} has the fields. */
  readonly add: Add<[], NewMessageOf<Messages>>;
  /**
   * Removes a message that is still waiting for its `sendAt` or `delaySeconds`. If this returns `cancelled` and the
   * transaction commits, the message is never published, and its id can be added again. If two transactions cancel one
   * id, the second waits for the first to end.
   */
  cancel(id: string): Promise<CancelResult>;
}

/** The inbox of a transaction that Relaybox manages. */
export interface BoundInbox<Messages extends Catalogue = Catalogue> {
  /** Adds one job or received message, or a list of them. {@link NewInboxMessage} has the fields. */
  readonly add: Add<[], NewInboxMessageOf<Messages>>;
  /**
   * Removes a job that is still waiting for its `sendAt` or `delaySeconds`. If this returns `cancelled` and the
   * transaction commits, no handler ever gets the job, and its id can be added again.
   *
   * With `messageType` and `jobKey`, it removes the job that no worker has claimed, even a due one, and ends the key's
   * schedule. It is `too-late` if a claimed or Failed job holds the key. That job stays, but the schedule still ends.
   * A schedule's id cancels it in the same way. To move a job, only add its `jobKey` again.
   *
   * A job that has run is `too-late`, also while it waits for a retry or after `NotYet`, and so is a discarded one. It
   * may already have made its call. So let its handler finish, and check your own table before it polls again or adds
   * the next job.
   */
  cancel(message: InboxMessageId<Messages>): Promise<CancelResult>;
  /** Reads the {@link JobStatus} of one job, or of each job in a list. */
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
