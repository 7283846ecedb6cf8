import type { FailedHandling } from '../../../shared/inbox/store/store.ts';
import type { Settlement } from '../../../shared/outbox/store/store.ts';
import type { Process } from '../clock.ts';
import type { Message, World } from '../world.ts';

/**
 * Promises 3 and 7: neither a clean outage nor a neighbour costs a good message an attempt. The documented limits are
 * exempt: a message that met two different faults, and one whose worker was killed, frozen or cut off.
 */
export function attempts(world: World): void {
  const causes = { outbox: new Map<Message, Set<unknown>>(), inbox: new Map<Message, Set<unknown>>() };
  const claims = new Map<Message, Process>();
  world.on('hindered', (message, box, cause) => {
    causes[box].set(message, (causes[box].get(message) ?? new Set()).add(cause));
  });
  const intermittent = (message: Message, box: 'outbox' | 'inbox') =>
    (causes[box].get(message)?.size ?? 0) > 1;
  const good = ({ inHandler, tenant }: Message) =>
    ['passes', 'slow', 'ready later'].includes(inHandler) ||
    (inHandler === 'throttles its tenant once' && tenant !== undefined);

  function settled({ failed, rejected }: Settlement): void {
    for (const {
      message: { id },
      reason,
    } of [...failed, ...rejected]) {
      const message = world.message(id);
      if (message.atBroker === 'passes' && !intermittent(message, 'outbox'))
        world.violate('outbox attempts', `${message.name} was charged an attempt: ${reason}`);
    }
  }

  function failed(failures: readonly FailedHandling[], process: Process): void {
    for (const { message: claimed, reason, refund } of failures) {
      const message = world.message(claimed.externalMessageId);
      const asked = world.settings.onLeaseLost === 'fail' && reason.includes('onLeaseLost');
      const deserved = !good(message) && !claimed.ending;
      if (refund || asked || deserved || world.upsetProcesses.has(process) || intermittent(message, 'inbox'))
        continue;
      world.violate('inbox attempts', `${message.name} was charged an attempt: ${reason}`);
    }
  }

  world.on('stored', ({ method, args, process }) => {
    if (method === 'outbox.settle') settled(args[1] as Settlement);
    if (method === 'inbox.markFailed') failed(args[0] as FailedHandling[], process);
  });
  world.on('leased', (message, process, exhausted) => {
    if (!exhausted) claims.set(message, process);
    // It ran alone the last time, so only a fault of its own worker can have ended it.
    else if (good(message) && claims.get(message)?.killedByMessage)
      world.violate('inbox attempts', `${message.name} failed because a neighbour killed its function`);
  });
}
