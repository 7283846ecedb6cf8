import { addToInbox } from '../../shared/inbox/add/add.ts';
import type { NewMessage } from '../../shared/message/message.ts';
import { createOutbox } from '../../shared/outbox/producer.ts';
import { MemoryInboxStore } from '../../shared/store-suite/memory/inbox-store.ts';
import { outboxHarness } from '../../shared/store-suite/memory/outbox-harness.ts';
import type { ProducerTransaction } from '../../shared/store-suite/outbox/harness.ts';
import { LATER_SECONDS } from './application.ts';
import { type Deployment, handlerOf } from './deployment.ts';
import type { Destination, MessageType } from './settings.ts';
import type { Message, World } from './world.ts';

/** The messages of one transaction. */
export interface Sending {
  readonly count?: number;
  readonly to?: Destination;
  readonly type?: MessageType;
  /** How many keys they take turns on. 0 means no key. */
  readonly keys?: number;
  readonly atBroker?: Message['atBroker'];
  readonly inHandler?: Message['inHandler'];
  readonly delayed?: boolean;
  readonly ending?: 'commits' | 'commits late' | 'rolls back';
}

const outbox = createOutbox<ProducerTransaction>({
  insert: async (tx, rows) => new Set((await tx.add(rows)).flatMap(({ id, added }) => (added ? id : []))),
});

function newMessages(world: World, sending: Sending): Message[] {
  const { count = 1, to = 'events', type = 'placed', keys = 0 } = sending;
  const { atBroker = 'passes', inHandler = 'passes', delayed } = sending;
  const { clock } = world;
  return Array.from({ length: count }, (_, index) => {
    const n = world.messages.size;
    const message: Message = {
      id: `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`,
      name: `m${n}`,
      key: keys > 0 && !delayed ? `k${index % keys}` : undefined,
      addedAt: clock.now,
      delivered: false,
      ...{ destination: to, type, atBroker, inHandler },
    };
    world.messages.set(message.id, message);
    return message;
  });
}

/** Adds messages in one transaction of the application, and wakes the relay after the commit. */
export async function send(world: World, deployment: Deployment, sending: Sending): Promise<void> {
  const { to = 'events', type = 'placed', ending = 'commits', delayed } = sending;
  const { clock } = world;
  const messages = newMessages(world, sending);
  const asGiven = ({ id, key }: Message): NewMessage => ({
    ...{ id, destination: to, messageType: type, payload: {} },
    ...(key && { partitionKey: key }),
    ...(delayed && { delaySeconds: 2 * LATER_SECONDS }),
  });
  const tx = await outboxHarness(world.outbox).begin();
  await outbox.add(tx, messages.map(asGiven));
  if (ending !== 'commits') await clock.sleep(clock.between(0, 3_000));
  world.log(`${ending} ${messages[0]?.name} to ${messages.at(-1)?.name}`);
  if (ending === 'rolls back') return await tx.rollback();
  await tx.commit();
  for (const message of messages) message.committedAt = clock.now;
  deployment.wake('relay');
}

/** Schedules a message, and cancels it around its due time, in a transaction that may stay open beyond that. */
export async function scheduleAndCancel(
  world: World,
  deployment: Deployment,
  sending: Sending,
): Promise<void> {
  const { clock } = world;
  const [message] = newMessages(world, sending) as [Message];
  const { id, name, destination, type } = message;
  const harness = outboxHarness(world.outbox);
  const [adding, cancelling] = [await harness.begin(), await harness.begin()];
  await outbox.add(adding, {
    id,
    destination,
    messageType: type,
    payload: {},
    sendAt: new Date(Date.now() + 2_000),
  });
  await adding.commit();
  message.committedAt = clock.now;
  deployment.wake('relay');
  await clock.sleep(clock.between(0, 3_000));
  const result = await harness.cancel?.(cancelling, id);
  const openMs = sending.ending === 'commits' ? 0 : clock.between(0, 8_000);
  // A relay that passes over the message gets no wake when the cancel rolls back.
  world.disturb(openMs, { losesWakes: true });
  await clock.sleep(openMs);
  world.log(`${sending.ending} the cancel of ${name}: ${result}`);
  if (sending.ending === 'rolls back') return await cancelling.rollback();
  await cancelling.commit();
  message.cancelled = result === 'cancelled';
}

/** A webhook that arrives three times at once. Only the first copy's transaction has the given ending. */
export async function receiveWebhook(world: World, deployment: Deployment, sending: Sending): Promise<void> {
  const { clock } = world;
  const [message] = newMessages(world, sending) as [Message];
  const { id, key, type } = message;
  const store = new MemoryInboxStore(world.inbox);
  const given = { source: 'shop', id, messageType: type, payload: {}, maxRetries: world.settings.maxRetries };
  async function receive(ending: Sending['ending']): Promise<void> {
    const tx = await store.begin({ idleMs: Infinity, lockMs: Infinity, statementMs: Infinity });
    let added = false;
    await addToInbox(
      (rows) => store.add(tx, rows),
      { ...given, ...(key && { partitionKey: key }) },
      {
        added() {
          added = true;
        },
      },
    );
    if (ending !== 'commits') await clock.sleep(clock.between(0, 3_000));
    if (ending === 'rolls back') return await tx.rollback();
    await tx.commit();
    if (!added) return;
    if (message.delivered) world.violate('once', `${message.name} was added to the inbox twice`);
    const received = world.inbox.find({ consumer: '', source: 'shop', externalMessageId: id });
    Object.assign(message, { committedAt: clock.now, delivered: true, received });
    deployment.wake(handlerOf(type));
  }
  await Promise.all([receive(sending.ending), receive('commits'), receive('commits')]);
}
