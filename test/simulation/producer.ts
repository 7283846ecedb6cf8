import { addToInbox } from '../../shared/inbox/add/add.ts';
import { createOutbox } from '../../shared/outbox/producer.ts';
import { MemoryInboxStore } from '../../shared/store-suite/memory/inbox-store.ts';
import { outboxHarness } from '../../shared/store-suite/memory/outbox-harness.ts';
import type { ProducerTransaction } from '../../shared/store-suite/outbox/harness.ts';
import { LATER_SECONDS } from './application.ts';
import type { Deployment } from './deployment.ts';
import { forInbox, forOutbox, newMessages, noteCommit, type Sending } from './messages.ts';
import { handlerOf } from './settings.ts';
import type { Message, World } from './world.ts';

const outbox = createOutbox<ProducerTransaction>({
  insert: async (tx, rows) => new Set((await tx.add(rows)).flatMap(({ id, added }) => (added ? id : []))),
});

/** Adds messages in one transaction of the application, and wakes the relay after the commit. */
export async function send(world: World, deployment: Deployment, sending: Sending): Promise<void> {
  const { ending = 'commits', delayed } = sending;
  const { clock } = world;
  const messages = newMessages(world, sending);
  const delay = delayed && { delaySeconds: 2 * LATER_SECONDS };
  const tx = await outboxHarness(world.outbox).begin();
  await outbox.add(
    tx,
    messages.map((message) => ({ ...forOutbox(message), ...delay })),
  );
  if (sending.openSeconds) await clock.sleep(sending.openSeconds * 1000);
  if (ending !== 'commits') await clock.sleep(clock.between(0, 3_000));
  world.log(`${ending} ${messages[0]?.name} to ${messages.at(-1)?.name}`);
  if (ending === 'rolls back') return await tx.rollback();
  await tx.commit();
  for (const message of messages) noteCommit(world, message, 'outbox');
  deployment.wake('relay');
}

/** Sends each message in a transaction of its own. */
export async function sendOneByOne(
  { count, everyMs, ...sending }: Sending & { readonly count: number; readonly everyMs: number },
  world: World,
  deployment: Deployment,
): Promise<void> {
  for (let n = 0; n < count; n++) {
    await send(world, deployment, sending);
    await world.clock.sleep(everyMs);
  }
}

/** Schedules a message that is due in two seconds. */
async function schedule(world: World, deployment: Deployment, sending: Sending): Promise<Message> {
  const [message] = newMessages(world, sending) as [Message];
  const tx = await outboxHarness(world.outbox).begin();
  await outbox.add(tx, { ...forOutbox(message), sendAt: new Date(Date.now() + 2_000) });
  await tx.commit();
  noteCommit(world, message, 'outbox');
  deployment.wake('relay');
  return message;
}

/**
 * Schedules a message, and cancels it around its due time, in a transaction that may stay open beyond that. The cancel
 * excuses no wait: neither that of another message, nor its own after a rollback, which sends no wake.
 */
export async function scheduleAndCancel(
  world: World,
  deployment: Deployment,
  sending: Sending,
): Promise<void> {
  const { clock } = world;
  const message = await schedule(world, deployment, sending);
  await clock.sleep(clock.between(0, 3_000));
  const harness = outboxHarness(world.outbox);
  const tx = await harness.begin();
  const result = await harness.cancel?.(tx, message.id);
  await clock.sleep(sending.ending === 'commits' ? 0 : clock.between(0, 20_000));
  world.log(`${sending.ending} the cancel of ${message.name}: ${result}`);
  if (sending.ending === 'rolls back') return await tx.rollback();
  await tx.commit();
  message.cancelled = result === 'cancelled';
}

/** Schedules a message, and sends another one whose handler cancels it. */
export async function cancelInHandler(world: World, deployment: Deployment, sending: Sending): Promise<void> {
  const cancels = await schedule(world, deployment, { ...sending, inHandler: 'passes' });
  await send(world, deployment, { ...sending, followUp: { cancels } });
}

/** Adds messages straight to the inbox in one transaction, so that they all depend on one wake. */
export async function addJobs(world: World, deployment: Deployment, sending: Sending): Promise<void> {
  const messages = newMessages(world, sending);
  const store = new MemoryInboxStore(world.inbox);
  const tx = await store.begin({ idleMs: Infinity, lockMs: Infinity, statementMs: Infinity });
  for (const message of messages)
    await addToInbox((rows) => store.add(tx, rows), forInbox(message, world.settings), {});
  await tx.commit();
  for (const message of messages) noteCommit(world, message, 'inbox');
  deployment.wake(handlerOf((messages[0] as Message).type));
}

/** A webhook that arrives three times at once. Only the first copy's transaction has the given ending. */
export async function receiveWebhook(world: World, deployment: Deployment, sending: Sending): Promise<void> {
  const { clock } = world;
  const [message] = newMessages(world, sending) as [Message];
  const store = new MemoryInboxStore(world.inbox);
  async function receive(ending: Sending['ending']): Promise<void> {
    const tx = await store.begin({ idleMs: Infinity, lockMs: Infinity, statementMs: Infinity });
    const { added } = await addToInbox((rows) => store.add(tx, rows), forInbox(message, world.settings), {});
    if (ending !== 'commits') await clock.sleep(clock.between(0, 3_000));
    if (ending === 'rolls back') return await tx.rollback();
    await tx.commit();
    if (!added) return;
    if (message.delivered) world.violate('once', `${message.name} was added to the inbox twice`);
    noteCommit(world, message, 'inbox');
    deployment.wake(handlerOf(message.type));
  }
  await Promise.all([receive(sending.ending), receive('commits'), receive('commits')]);
}
