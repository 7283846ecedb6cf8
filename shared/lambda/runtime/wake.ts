import type { Logger } from '../../core/telemetry.ts';
import type { HostWaker } from '../../publish/host-waker.ts';
import type { InboxWakers } from '../../publish/inbox-wakers.ts';
import { queueWaker } from '../../publish/wake.ts';
import { type Waker, wakeTypes } from '../../publish/waker.ts';
import type { Settings } from '../settings/environment.ts';

export { type InboxWakers, inboxWakers, typeDigest } from '../../publish/inbox-wakers.ts';

export type WakeSettings = Pick<
  Settings,
  'wakeQueueUrl' | 'inboxWakeQueueUrls' | 'inboxWakeQueues' | 'endpoints'
>;

/** The relay's waker. Undefined if no wake queue is set, which leaves the work to the sweep. */
export function relayWaker({ wakeQueueUrl, endpoints }: WakeSettings, logger?: Logger): Waker | undefined {
  return wakeQueueUrl === undefined
    ? undefined
    : queueWaker(wakeQueueUrl, { endpoint: endpoints.sqs, logger });
}

/** Wakes the handlers of these types, on Lambda and on hosts. */
export async function wakeHandlers(
  queues: InboxWakers,
  hosts: HostWaker | undefined,
  messageTypes: readonly string[],
): Promise<void> {
  await Promise.all([wakeTypes(queues, messageTypes), hosts?.wakeHandlers(messageTypes)]);
}
