/** An application that delays, cancels and moves jobs in the inbox. */

import { createInbox } from '../../shared/inbox/add/add.ts';
import type { Catalogue } from '../../shared/message/catalogue.ts';
import { MemoryInboxStore } from '../../shared/store-suite/memory/inbox-store.ts';
import { MemoryTransaction } from '../../shared/store-suite/memory/transaction.ts';
import type { Deployment } from './deployment.ts';
import { forInbox, newMessages, noteCancel, noteCommit, type Sending } from './messages.ts';
import { send } from './producer.ts';
import { handlerOf } from './settings.ts';
import type { Message, World } from './world.ts';

function inboxOf(world: World) {
  const store = new MemoryInboxStore(world.inbox);
  return createInbox<MemoryTransaction, Catalogue>(
    {
      insert: (tx, rows) => store.add(tx, rows),
      cancel: async (tx, identity) => world.inbox.cancel(tx, identity),
    },
    {},
  );
}

/** Adds the job with either form of a delay. Its commit notes when it is due. */
async function add(world: World, tx: MemoryTransaction, job: Message, seconds: number): Promise<void> {
  const dueAt = world.clock.now + seconds * 1000;
  const delay =
    world.clock.random() < 0.5
      ? { delaySeconds: seconds }
      : { sendAt: new Date(Date.now() + seconds * 1000) };
  const { added } = await inboxOf(world).add(tx, { ...forInbox(job, world.settings), ...delay });
  if (!added) world.violate('cancel', `The id of ${job.name} is not free`);
  tx.use(() => {
    Object.assign(job, { dueAt, cancelled: false });
    noteCommit(world, job, 'inbox');
  });
}

export async function delayJob(
  world: World,
  deployment: Deployment,
  { seconds, ...sending }: Sending & { readonly seconds: number },
): Promise<Message> {
  const [job] = newMessages(world, sending) as [Message];
  const tx = new MemoryTransaction(Infinity, []);
  await add(world, tx, job, seconds);
  await tx.commit();
  deployment.wake(handlerOf(job.type));
  return job;
}

/**
 * Delays a job, and cancels it a few seconds later, when it may be due or have run. The transaction may stay open
 * beyond the due time. With `movesBy`, it adds the job again, with a delay of that many seconds.
 */
export async function delayAndCancelJob(
  world: World,
  deployment: Deployment,
  { movesBy, ...sending }: Sending & { readonly seconds: number; readonly movesBy: number },
): Promise<void> {
  const { clock } = world;
  const job = await delayJob(world, deployment, sending);
  await clock.sleep(clock.between(0, 5_000));
  const tx = new MemoryTransaction(Infinity, []);
  const result = await inboxOf(world).cancel(tx, { source: 'shop', id: job.id });
  const moves = result === 'cancelled' && movesBy > 0;
  if (result === 'cancelled') tx.use(() => noteCancel(world, job));
  if (moves) await add(world, tx, job, movesBy);
  await clock.sleep(sending.ending === 'commits' ? 0 : clock.between(0, 20_000));
  world.log(`${sending.ending} the ${moves ? 'move' : 'cancel'} of ${job.name}: ${result}`);
  if (sending.ending === 'rolls back') return await tx.rollback();
  await tx.commit();
  if (moves) deployment.wake(handlerOf(job.type));
}

/** Delays a job, and sends a message whose handler cancels it. */
export async function cancelJobInHandler(
  world: World,
  deployment: Deployment,
  sending: Sending,
): Promise<void> {
  const cancelsJob = await delayJob(world, deployment, { ...sending, inHandler: 'passes', seconds: 5 });
  await send(world, deployment, { ...sending, followUp: { cancelsJob } });
}
