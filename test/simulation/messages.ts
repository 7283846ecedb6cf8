import type { NewInboxMessage } from '../../shared/message/inbox-message.ts';
import type { NewMessage } from '../../shared/message/message.ts';
import { type Destination, handlerOf, type MessageType, type Settings, TENANTS } from './settings.ts';
import type { FollowUp, Message, World } from './world.ts';

/** The messages of one transaction. */
export interface Sending {
  readonly count?: number;
  readonly to?: Destination;
  readonly type?: MessageType;
  /** How many keys they take turns on. 0 means no key. */
  readonly keys?: number;
  /** @default as the setting `tenants` says */
  readonly tenant?: string;
  readonly atBroker?: Message['atBroker'];
  readonly inHandler?: Message['inHandler'];
  /** Chance decides for each message whether it gets its key, and whether it gets its poison or trouble. */
  readonly mixed?: boolean;
  readonly followUp?: FollowUp;
  readonly delayed?: boolean;
  readonly ending?: 'commits' | 'commits late' | 'rolls back';
  /** The transaction stays open for this long, before its ending. */
  readonly openSeconds?: number;
}

export function newMessages(world: World, sending: Sending): Message[] {
  const { count = 1, to = 'events', type = 'placed', keys = 0 } = sending;
  const { atBroker = 'passes', inHandler = 'passes', delayed, mixed, followUp } = sending;
  const { clock } = world;
  const gets = (share: number) => !mixed || clock.random() < share;
  const tenants = sending.tenant ? [sending.tenant] : TENANTS[world.settings.tenants];
  // A draw would shift every later one, so the histories without tenants would no longer meet their faults.
  const anyTenant = () => tenants[tenants.length > 1 ? Math.floor(clock.between(0, tenants.length)) : 0];
  world.hasTenants ||= tenants.some(Boolean);
  return Array.from({ length: count }, (_, index) => {
    const n = world.messages.size;
    const message: Message = {
      id: `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`,
      name: `m${n}`,
      key: keys > 0 && !delayed && gets(1 / 2) ? `k${index % keys}` : undefined,
      tenant: anyTenant(),
      addedAt: clock.now,
      delivered: false,
      claims: 0,
      waits: 0,
      copiesQueued: 0,
      followUp,
      destination: to,
      type,
      ...(gets(1 / 3) ? { atBroker, inHandler } : { atBroker: 'passes', inHandler: 'passes' }),
    };
    world.messages.set(message.id, message);
    return message;
  });
}

export function forOutbox({ id, destination, type, key, tenant }: Message): NewMessage {
  return { id, destination, messageType: type, payload: {}, tenant, ...(key && { partitionKey: key }) };
}

export function forInbox({ id, type, key, tenant }: Message, { maxRetries }: Settings): NewInboxMessage {
  return {
    source: 'shop',
    id,
    messageType: type,
    payload: {},
    maxRetries,
    tenant,
    ...(key && { partitionKey: key }),
  };
}

/** Call it when the transaction that cancelled a job in the inbox has committed. */
export function noteCancel(world: World, job: Message): void {
  Object.assign(job, { cancelled: true, delivered: false });
  world.discardedDueAt = Math.max(world.discardedDueAt, job.dueAt ?? -Infinity);
  world.emit('job cancelled', job);
}

/** Call it when the transaction that added a message has committed. */
export function noteCommit(world: World, message: Message, box: 'outbox' | 'inbox'): void {
  message.committedAt = world.clock.now;
  if (box === 'inbox') {
    message.delivered = true;
    message.received = world.inbox.find({ consumer: '', source: 'shop', externalMessageId: message.id });
  }
  world.emit('added', box === 'outbox' ? 'relay' : handlerOf(message.type), message);
}
