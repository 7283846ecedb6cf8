/** What must happen, and by when. */
import { State } from '../../../shared/message/message.ts';
import type { MemoryRecord } from '../../../shared/store-suite/memory/record.ts';
import { handleMs, hangingMs, looksLikeOutage, publishMs, recoveryMs, sweepMs } from '../bounds.ts';
import { CONSUMED } from '../settings.ts';
import type { Message, World } from '../world.ts';

type Box = 'outbox' | 'inbox';

/** The messages that could be worked on now: due, and first in their key. */
export function* heads(world: World, box: Box): Generator<[Message, MemoryRecord]> {
  const rows =
    box === 'outbox'
      ? [...world.outbox.rows.values()].sort((a, b) => a.sequence - b.sequence)
      : world.inbox.rows;
  const taken = new Set<string>();
  for (const row of rows) {
    if (row.state >= State.Processed && !row.blocksKey) continue;
    const message = world.message('id' in row.row ? row.row.id : row.row.externalMessageId);
    const key = message.key && `${box === 'outbox' ? message.destination : ''} ${message.key}`;
    if (key && taken.has(key)) continue;
    if (key) taken.add(key);
    // An open cancel holds up its own message, and nothing else.
    if (world.outbox.cancelled.has(message.id) || world.inbox.isBeingCancelled(message.received)) continue;
    if (!row.blocksKey && (row.nextAt ?? 0) <= world.clock.now) yield [message, row];
  }
}

/**
 * Promises 4 and 7: once faults stop, every due message gets its turn within a bound, whatever stands beside it. The
 * bound includes a sweep only if a wake was lost.
 */
export function progress(world: World, box: Box): void {
  const { settings, clock } = world;
  let waiting = new Map<Message, { readonly since: number; readonly nextAt: number | null }>();
  world.on('tick', () => {
    const recovered =
      Math.max(world.faultsEnd, world.lostWakesEnd + sweepMs(settings)) + recoveryMs(settings, box);
    const all = [...world.messages.values()];
    const bounds = new Map<string, number>();
    const before = waiting;
    waiting = new Map();
    for (const [message, { nextAt }] of heads(world, box)) {
      if (looksLikeOutage(message, box)) continue;
      const { name, destination, type, tenant } = message;
      // A failed attempt was a turn too, but a refund must not restart the wait.
      const charged = (box === 'outbox' ? message.atBroker : message.inHandler) !== 'passes';
      const earlier = before.get(message);
      const since = earlier && (earlier.nextAt === nextAt || !charged) ? earlier.since : clock.now;
      waiting.set(message, { since, nextAt });
      const waitedMs = clock.now - Math.max(since, recovered);
      if (waitedMs <= 0) continue;
      const lane = box === 'outbox' ? destination : `${type} ${tenant}`;
      const boundMs =
        bounds.get(lane) ??
        (box === 'outbox'
          ? publishMs(
              settings,
              all.filter((other) => other.destination === destination),
            )
          : handleMs(settings, message, all));
      bounds.set(lane, boundMs);
      const text = `${name} has waited ${Math.round(waitedMs)} ms, and the bound is ${Math.round(boundMs)} ms`;
      const hanging = box === 'inbox' ? hangingMs(settings, type, all) : 0;
      if (waitedMs > boundMs + hanging) world.violate(`${box} progress`, text);
      else if (waitedMs > boundMs && message.inHandler !== 'hangs') world.violate('idle slots', text);
    }
  });
}

/** Whether any message has still to be published, stored or handled. With `except`, some may be left as they are. */
export function unfinished(world: World, except?: (message: Message, box: Box) => boolean): boolean {
  const messages = [...world.messages.values()];
  const queued = ({ type, copiesQueued, delivered, received }: Message) =>
    type === CONSUMED ? copiesQueued > 0 : delivered && !received;
  if (messages.some(queued)) return true;
  if (except)
    return (['outbox', 'inbox'] as const).some((box) =>
      [...heads(world, box)].some(([message]) => !except(message, box)),
    );
  return [...world.outbox.rows.values(), ...world.inbox.rows].some(
    ({ state }) => state !== State.Processed && state !== State.Discarded,
  );
}
