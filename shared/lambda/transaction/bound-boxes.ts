import type { Telemetry } from '../../core/telemetry.ts';
import { type AddOptions, addToInbox, type InsertInbox } from '../../inbox/add/add.ts';
import type { FullInboxStore, NewInboxRow } from '../../inbox/store/store.ts';
import type { Add } from '../../message/add.ts';
import type { Catalogue } from '../../message/catalogue.ts';
import type { NewInboxMessage, NewInboxMessageOf } from '../../message/inbox-message.ts';
import { laneLabel } from '../../operations/format.ts';
import type { InboxWakers } from '../../publish/inbox-wakers.ts';
import { BARE } from '../../transaction/savepoints.ts';
import { bindOutbox, type FullBoundOutbox, notTx } from './bound-outbox.ts';

/** The inbox of a transaction that Relaybox manages. */
export interface BoundInbox<Messages extends Catalogue = Catalogue> {
  readonly add: Add<[], NewInboxMessageOf<Messages>>;
}

/** Both boxes, bound to one transaction. */
export interface BoundBoxes<Messages extends Catalogue = Catalogue> {
  readonly outbox: FullBoundOutbox<Messages>;
  readonly inbox: BoundInbox<Messages>;
}

type OutboxBinding<Tx> = Parameters<typeof bindOutbox<Tx>>;

export interface InboxBinding {
  readonly wakers: InboxWakers;
  /** The consumer of messages that name none. */
  readonly consumer?: string;
}

/** Binds the outbox and the inbox to a transaction. Metrics and wakes wait for `committed`, which never rejects. */
export function bindBoxes<Tx>(
  within: OutboxBinding<Tx>[0],
  connections: OutboxBinding<Tx>[1] & { readonly inbox: Pick<FullInboxStore<Tx>, 'add'> },
  { wakers, consumer = '', ...options }: OutboxBinding<Tx>[2] & InboxBinding,
): BoundBoxes & { committed(): Promise<void> } {
  const { outbox, committed } = bindOutbox(within, connections, options);
  const bound = bindInbox(
    (rows) => within.scope.use((transaction) => connections.inbox.add(transaction, rows)),
    {
      ...options,
      wakers,
      consumer,
    },
  );
  const add = (given: NewInboxMessage) =>
    within.nesting.run(BARE, { writes: () => true, ours: true, send: () => bound.inbox.add(given) });
  return {
    outbox,
    inbox: { add } as BoundInbox,
    committed: async () => void (await Promise.all([committed(), bound.committed()])),
  };
}

/** The inbox alone. Your own store needs no more than its method `add` for it. */
export function bindInbox(
  insert: InsertInbox,
  { wakers, telemetry, ...options }: AddOptions & InboxBinding & { readonly telemetry: Telemetry },
): { readonly inbox: BoundInbox; committed(): Promise<void> } {
  const added: Added[] = [];
  const adding: AddOptions = {
    ...options,
    added: ({ consumer, messageType }) => added.push({ consumer, messageType }),
  };
  return {
    inbox: {
      add: async (given: NewInboxMessage) => await addToInbox(insert, notTx(given), adding),
    } as BoundInbox,
    committed: () => announce(added, wakers, telemetry),
  };
}

type Added = Pick<NewInboxRow, 'consumer' | 'messageType'>;

/** A handler knows its consumer's wake queues by type. Other functions know them by lane. */
async function announce(added: readonly Added[], wakers: InboxWakers, telemetry: Telemetry): Promise<void> {
  if (added.length > 0) telemetry.count('Ingested', added.length);
  const wanted = added.map(
    (lane) => wakers.get(laneLabel({ box: 'inbox', ...lane })) ?? wakers.get(lane.messageType),
  );
  await Promise.all([...new Set(wanted)].map((waker) => waker?.wake()));
}
