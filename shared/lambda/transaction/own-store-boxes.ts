import { ConfigurationError } from '../../core/errors.ts';
import { type AddOptions, addToInbox, type InsertInbox } from '../../inbox/add/add.ts';
import type { Added } from '../../message/add.ts';
import { tieToMessage } from '../../message/context.ts';
import type { NewInboxMessage } from '../../message/inbox-message.ts';
import type { TransactionScope } from '../../transaction/scope.ts';
import { Additions, type Listeners } from './additions.ts';
import { notTx } from './not-tx.ts';
import { withoutTurn } from './own-turn.ts';
import type { BoundBoxes, BoundInbox } from './tools.ts';

/** The boxes of a handler on your own store. Only `inbox.add` works there. The types leave out the other calls. */
export function ownStoreBoxes(
  insert: InsertInbox,
  scope: TransactionScope<unknown>,
  binding: Listeners & Pick<AddOptions, 'messages' | 'consumer'>,
): BoundBoxes & { readonly additions: Additions } {
  const additions = new Additions(binding);
  const options = { ...binding, ownStore: true, report: additions };
  const inOwnContext = tieToMessage();

  function add(given: NewInboxMessage | readonly NewInboxMessage[]): Promise<Added> {
    const added = inOwnContext(
      async () => await addToInbox(insert, notTx(given, 'inbox.add(message)'), options),
    );
    return withoutTurn(scope, added);
  }

  return {
    outbox: { add: noOutbox, cancel: noOutbox },
    inbox: { add, cancel: noCancel, get: noGet } as BoundInbox,
    additions,
  };
}

async function noOutbox(): Promise<never> {
  throw new ConfigurationError(
    'Relaybox cannot write to the outbox in the transaction of your own store. Write to it through tx',
  );
}

async function noCancel(): Promise<never> {
  throw new ConfigurationError(
    'inbox.cancel does not work on your own store, which cannot delay an inbox message. Schedule the job in the outbox, and cancel it there.',
  );
}

async function noGet(): Promise<never> {
  throw new ConfigurationError("inbox.get does not work on your own store. Read the job's row through tx.");
}
