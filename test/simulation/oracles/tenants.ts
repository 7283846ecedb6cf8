/** What turns, holds and caps promise. `progress` checks that no tenant's message is late. */
import type { FailedHandling } from '../../../shared/inbox/store/store.ts';
import { State } from '../../../shared/message/message.ts';
import { type InboxRecord, isLeased } from '../../../shared/store-suite/memory/inbox-tables.ts';
import { CALM_MS, MAX_PASSES, unnoticedMs } from '../bounds.ts';
import type { Process } from '../clock.ts';
import { handlerOf, maxPerTenantOf } from '../settings.ts';
import { isLive } from '../tenant-table.ts';
import type { Message, World } from '../world.ts';
import { heads } from './time.ts';

const nameOf = ({ type, tenant }: Pick<Message, 'type' | 'tenant'>) => `${tenant ?? 'no tenant'} of ${type}`;

/** No claim takes a message of a tenant that a handler has asked to hold. `attempts` checks that the hold is free. */
export function holds(world: World): void {
  const { clock } = world;
  const askedUntil = new Map<Message, number>();
  const heldUntil = new Map<string, number>();
  world.on('tenant throttled', (message, seconds) => askedUntil.set(message, clock.now + seconds * 1000));
  // It goes by the message's outcome, which is written after the hold. So it also notices a hold that was never stored.
  world.on('stored', ({ method, args, process }) => {
    if (method !== 'inbox.markFailed' || world.upsetProcesses.has(process)) return;
    for (const { message: claimed, holdSeconds } of args[0] as FailedHandling[]) {
      const message = world.message(claimed.externalMessageId);
      const until = askedUntil.get(message);
      if (until === undefined || holdSeconds === undefined) continue;
      heldUntil.set(nameOf(message), Math.max(until, heldUntil.get(nameOf(message)) ?? 0));
    }
  });
  // The next attempt may end in a hold of the whole type.
  world.on('called', (message) => askedUntil.delete(message));
  world.on('leased', (message) => {
    if (clock.now >= (heldUntil.get(nameOf(message)) ?? 0)) return;
    // The followers of a head only complete a claim that began before the hold.
    const head = world.inbox.rows.find(({ lockToken }) => lockToken === message.received?.lockToken);
    if (head === message.received || head?.row.tenant !== message.tenant)
      world.violate('tenant hold', `${message.name} was claimed while ${nameOf(message)} was held`);
  });
}

/** Workers never have more live leases of a tenant than its cap. A claim may lease more, but must not return them. */
export function caps(world: World): void {
  const leases = new Map<string, { record: InboxRecord; lockToken: string }[]>();
  world.on('claimed', ({ messages }) => {
    for (const { externalMessageId, lockToken } of messages) {
      const message = world.message(externalMessageId);
      const max = maxPerTenantOf(world.settings, message.type);
      if (max === undefined || message.tenant === undefined) continue;
      const lease = { record: message.received as InboxRecord, lockToken };
      const live = [...(leases.get(nameOf(message)) ?? []), lease].filter(isLive);
      leases.set(nameOf(message), live);
      if (live.length > max)
        world.violate('tenant cap', `${message.name} is lease ${live.length} of ${nameOf(message)}`);
    }
  });
}

/** The due messages without a lease, and whether a hold or a cap stops each. */
function* dueMessages(world: World, wanted: (type: string) => boolean) {
  const leasedKeys = new Set(world.inbox.rows.filter(isLeased).map(({ row }) => row.partitionKey));
  for (const [message] of heads(world, 'inbox')) {
    const { type, tenant = null, key, received } = message;
    if (!wanted(type) || isLeased(received as InboxRecord)) continue;
    if (key && (leasedKeys.has(key) || world.keyLeases.has(key))) continue;
    const lane = { consumer: '', messageType: type };
    const { room } = world.tenants.roomOf(lane, tenant, maxPerTenantOf(world.settings, type));
    yield { message, isStopped: room <= 0 };
  }
}

const isSuspect = ({ received }: Message) => received?.state !== State.Pending || received.lostLeases > 0;

/** A tenant's wait, as one worker sees it. */
interface Wait {
  readonly since: number;
  /** How many claims have served each other tenant since then. */
  readonly passes: Map<string, number>;
}

/**
 * A tenant that has a message to run gets a turn within about one round: until then, no worker serves another tenant more
 * than `MAX_PASSES` times. Messages with and without keys have a round each, and those two take turns.
 */
export function rounds(world: World): void {
  const { clock, settings } = world;
  const waits = new Map<string, Map<string, Wait>>();
  const placeOf = (message: Message) => `${nameOf(message)}${message.key ? ', with a key,' : ''}`;
  world.on('leased', (message) => {
    for (const ofLane of waits.values()) ofLane.delete(placeOf(message));
  });
  const walkers = new Set<Process>();
  world.on('stored', ({ method, process }) => method === 'inbox.walkTenants' && walkers.add(process));
  world.on('claimed', ({ messages, alone, probe }, { messageType, tenants }, process) => {
    const hasWalked = walkers.delete(process);
    // These go out of turn. So does the claim after a suspect, which is then the first of a new count.
    // A round that returns to a tenant repeats turns that were leased, but never started.
    if (alone || probe || tenants?.passedOver) waits.delete(`${process.name} ${messageType}`);
    if (alone || probe || tenants?.first !== undefined || messages.length === 0) return;
    if (world.upsetProcesses.has(process) || !world.hasTenants) return;
    const served = messages.map(({ externalMessageId }) => world.message(externalMessageId));
    const before = waits.get(`${process.name} ${messageType}`);
    const after = new Map<string, Wait>();
    waits.set(`${process.name} ${messageType}`, after);
    const due = dueMessages(world, (type) => type === messageType);
    for (const [place, own] of Map.groupBy(due, ({ message }) => placeOf(message))) {
      const [{ message, isStopped }] = own;
      // A slow tenant has to wait, and only the first statement of a claim can take a suspect.
      const isRestrained = (tenants?.allowed?.get(message.tenant ?? null) ?? Infinity) <= 1;
      if (isStopped || isRestrained || own.some((each) => isSuspect(each.message))) continue;
      const wait = before?.get(place) ?? { since: clock.now, passes: new Map<string, number>() };
      after.set(place, wait);
      if (!hasWalked && clock.now < wait.since + unnoticedMs(settings)) continue;
      const rivals = new Set(served.filter(({ key }) => !key === !message.key).map(nameOf));
      if (rivals.size > 0) wait.passes.delete('the other kind');
      for (const rival of rivals.size > 0 ? rivals : ['the other kind']) {
        const passes = (wait.passes.get(rival) ?? 0) + 1;
        wait.passes.set(rival, passes);
        if (passes > (rivals.size > 0 ? MAX_PASSES.tenant : MAX_PASSES.kind))
          world.violate('round', `${place} has waited for ${passes} turns of ${rival}`);
      }
    }
  });
}

/** An invocation's first claim, one for a poll or a survey, and one after the task of each of its four slots. */
const MAX_EMPTY_CLAIMS = 6;
/** Below `maxWakeHops`, at which a loop of wakes slows down. */
const MAX_QUICK_WAKES = 6;

/** While holds and caps stop all that is due, and nothing changes, a worker neither claims nor wakes itself in a loop. */
export function rests(world: World): void {
  const [claims, wakes] = [new Map<string, number>(), new Map<Process, number>()];
  const count = <Key>(counts: Map<Key, number>, key: Key) =>
    counts.set(key, (counts.get(key) ?? 0) + 1).get(key);
  function isStalled(wanted: (type: string) => boolean): boolean {
    const due = world.hasTenants ? [...dueMessages(world, wanted)] : [];
    return due.length > 0 && due.every(({ isStopped }) => isStopped);
  }
  function startOver(): void {
    claims.clear();
    wakes.clear();
  }
  for (const change of ['added', 'leased', 'stopped', 'upset'] as const) world.on(change, startOver);
  for (const reason of ['tick', 'invoked'] as const) world.on(reason, () => claims.clear());

  world.on('claimed', ({ messages }, { messageType }, process) => {
    if (messages.length > 0 || !isStalled((type) => type === messageType)) return;
    if (Number(count(claims, `${process.name} ${messageType}`)) > MAX_EMPTY_CLAIMS)
      world.violate('tenants rest', `${process.name} claims ${messageType} in a loop`);
  });
  world.on('woke', (role, sender, delaySeconds) => {
    if (!sender.name.startsWith(role) || delaySeconds * 1000 > CALM_MS) return;
    if (isStalled((type) => handlerOf(type) === role) && Number(count(wakes, sender)) > MAX_QUICK_WAKES)
      world.violate('tenants rest', `${sender.name} wakes itself in a loop`);
  });
}
