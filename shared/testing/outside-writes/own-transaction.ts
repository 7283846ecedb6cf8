/**
 * Names a `withTransaction` that only adds messages, inside a transaction of the application's own. All of these must hold:
 *
 * - The call has committed messages or jobs, and has sent no statement of the application's.
 * - The application's transaction is on the same database, and later commits changed rows.
 * - The call comes from the code that waited for that transaction's BEGIN. `flows.ts` follows this code through its
 *   promises, but not into the callback of a timer.
 *
 * An open transaction alone is no sign: it may be another request's, or a test may hold it to provoke a race. Nor is a
 * write before or after the call, because seeds and rate limiters write there.
 *
 * It can still warn of right code: a test that calls a producer between its own write and its commit, or a request that
 * such a transaction resumes through a shared limiter.
 */
import { warnOnce } from '../../core/warn.ts';
import { Flows } from './flows.ts';
import type { Reply } from './protocol.ts';

interface OwnTransaction {
  readonly address: string;
  isOpen: boolean;
  wrote: boolean;
  surroundsMessages: boolean;
}

const NOT_JOINED =
  "withTransaction was called inside your own transaction, but does not join it. So its messages are sent even if your writes roll back. Add them in your own transaction, with postgresOutbox or postgresInbox. If they must commit apart, pass { nested: 'separate' } to withTransaction. See docs/guides/use-an-orm.md#your-orm-begins-the-transaction";

const flows = new Flows<OwnTransaction>();

export function onMessageCommit(address: string): void {
  const around = flows.current;
  if (around?.address === address) around.surroundsMessages = true;
}

/** Follows the transactions of one of the application's connections. */
export class OwnTransactions {
  /** The open one, or the next. */
  #transaction: OwnTransaction;

  constructor(address: string) {
    this.#transaction = notBegun(address);
  }

  /** Call it right after the driver has read these replies. */
  receive(replies: readonly Reply[]): void {
    for (const reply of replies) {
      const transaction = this.#transaction;
      switch (reply) {
        case 'wrote':
          transaction.wrote = true;
          break;
        case 'undone':
          transaction.wrote = false;
          break;
        case 'in transaction':
          // An ORM may take several statements to begin. After a write, the code may also resume another request.
          if (!transaction.isOpen || !transaction.wrote) flows.follow(transaction);
          transaction.isOpen = true;
          break;
        case 'idle':
          this.end();
          if (transaction.wrote && transaction.surroundsMessages) warnOnce(NOT_JOINED);
      }
    }
  }

  /** A connection that closes ends its transaction too. */
  end(): void {
    flows.forget(this.#transaction);
    this.#transaction = notBegun(this.#transaction.address);
  }
}

function notBegun(address: string): OwnTransaction {
  return { address, isOpen: false, wrote: false, surroundsMessages: false };
}
