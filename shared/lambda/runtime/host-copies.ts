/** Each copy of Relaybox has an `IsolationGroup` of its own, which only that copy's handlers can join. */
import { type Copy, sharedByCopies, thisCopy, warnOfOtherCopy } from '../../core/copies.ts';

const NOT_APART =
  'Their handlers cannot pause for each other. So a message that has killed the process may run again beside others, and fail them too. Import startHandlers and inboxHandler from the same copy everywhere.';

/** One entry for each running `startHandlers`. */
const hosts = sharedByCopies('handlerHosts.1', () => new Set<{ readonly copy: Copy }>());

export function noteHostUntil(stopped: Promise<void>): void {
  const host = { copy: thisCopy };
  hosts.add(host);
  void stopped.then(() => hosts.delete(host));
}

/** Call it when a host runs one of this copy's handlers. */
export function warnOfOtherCopysHost(): void {
  for (const { copy } of hosts) if (copy !== thisCopy) warnOfOtherCopy(copy, NOT_APART);
}
