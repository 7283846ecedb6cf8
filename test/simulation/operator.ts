/** An operator's commands. Like the real ones, they leave leased messages alone, and wake the worker afterwards. */
import { State } from '../../shared/message/message.ts';
import { isLeased } from '../../shared/store-suite/memory/inbox-tables.ts';
import { releaseFollowers } from '../../shared/store-suite/memory/outbox-settle.ts';
import type { OutboxRecord } from '../../shared/store-suite/memory/outbox-tables.ts';
import { change, pendingRecord } from '../../shared/store-suite/memory/record.ts';
import type { Deployment } from './deployment.ts';
import { DESTINATIONS, type Destination, type MessageType } from './settings.ts';
import type { Message, World } from './world.ts';

export async function pause(
  world: World,
  deployment: Deployment,
  lane: Destination | MessageType,
  seconds: number,
): Promise<void> {
  const set = (paused: boolean) => {
    if (DESTINATIONS.some((name) => name === lane)) world.outbox.lane(lane).paused = paused;
    else world.inbox.paused[paused ? 'add' : 'delete'](`/${lane}`);
  };
  world.disturb(seconds * 1000);
  set(true);
  await world.clock.sleep(seconds * 1000);
  set(false);
  wakeAll(deployment);
}

/** Requeues every Failed message, after fixing its cause or not. */
export function requeue(world: World, deployment: Deployment, fixed: boolean): void {
  for (const message of world.messages.values()) {
    const { received } = message;
    const row = unleased(world, message);
    if (row?.state === State.Failed) {
      change(row, pendingRecord);
      if (fixed) message.atBroker = 'passes';
    } else if (received?.state === State.Failed) {
      change(received, { ...pendingRecord, lostLeases: 0, finalAttempt: null, wasUnavailable: false });
      if (fixed) message.inHandler = 'passes';
    } else continue;
    world.log(`requeues ${message.name}`);
    world.emit('requeued', message);
  }
  wakeAll(deployment);
}

/** Replays the Processed messages of a box. A key's rows share a bucket, so a busy bucket leaves out whole keys. */
export function replay(world: World, deployment: Deployment, box: 'outbox' | 'inbox'): void {
  for (const message of world.messages.values()) {
    const { received } = message;
    const row = unleased(world, message);
    if (box === 'outbox' && row?.state === State.Processed) change(row, pendingRecord);
    else if (box === 'inbox' && received?.state === State.Processed) {
      const history = { lostLeases: 0, finalAttempt: null, wasUnavailable: false, throttles: 0, waits: 0 };
      change(received, { ...pendingRecord, ...history, replays: (received.replays ?? 0) + 1 });
    } else continue;
    world.log(`replays ${message.name} in the ${box}`);
    world.emit('replayed', message, box);
  }
  wakeAll(deployment);
}

/** Discards every Failed message, and every unfinished one that `also` accepts. */
export function discard(
  world: World,
  deployment: Deployment,
  also: (message: Message, box: 'outbox' | 'inbox') => boolean,
): void {
  const discarded = { state: State.Discarded, blocksKey: false, ended: true, nextAt: null };
  let any = false;
  for (const message of world.messages.values()) {
    const wanted = ({ state }: { state: State }, box: 'outbox' | 'inbox') =>
      state === State.Failed || (state < State.Processed && also(message, box));
    const { received } = message;
    const row = unleased(world, message);
    const dueAt = (received ?? row)?.nextAt ?? -Infinity;
    if (row && wanted(row, 'outbox')) {
      change(row, { ...discarded, parked: false });
      releaseFollowers(world.outbox, row);
    } else if (received && !isLeased(received) && wanted(received, 'inbox')) change(received, discarded);
    else continue;
    world.log(`discards ${message.name}`);
    world.discardedDueAt = Math.max(world.discardedDueAt, dueAt);
    any = true;
  }
  if (any) wakeAll(deployment);
}

function unleased({ outbox, clock }: World, { id, destination }: Message): OutboxRecord | undefined {
  const row = outbox.rows.get(id);
  const until = outbox.leases.get(`${destination}/${row?.bucket}`)?.until ?? 0;
  return until > clock.now ? undefined : row;
}

function wakeAll(deployment: Deployment): void {
  for (const role of ['relay', 'orders', 'mail'] as const) deployment.wake(role);
}
