import { warnOnce } from '../../core/warn.ts';
import { typeDigest } from '../../publish/inbox-wakers.ts';
import type { Settings } from '../settings/environment.ts';

const ADVICE = 'Name the same types in the code and in addHandler, or in RELAYBOX_INBOX_WAKE_QUEUE_URLS.';

/** Warns if the stack's wake queues and a handler function's code disagree about its message types. */
export function warnOfOtherTypes(settings: Settings, types: readonly string[]): void {
  const queues = Object.values(settings.inboxWakeQueues?.queues ?? {}).map(
    (digests): readonly string[] => digests.match(/.{8}/g) ?? [],
  );
  const listed = Object.keys(settings.inboxWakeQueueUrls).map(typeDigest);
  const routed = [...queues.flat(), ...listed];
  // A deployment without any wake queue has chosen to sweep.
  if (routed.length === 0) return;
  const unrouted = types.filter((type) => !routed.includes(typeDigest(type)));
  const own = types.map(typeDigest);
  const isOwn = (digest: string) => own.includes(digest);
  if (unrouted.length > 0)
    warnOnce(
      `No wake queue is set for ${unrouted.join(', ')}, so each message waits for a sweep. If you renamed a type, messages of its old name have no handler. ${ADVICE}`,
    );
  else if (queues.some((queue) => queue.some(isOwn)) && !queues.some((queue) => queue.every(isOwn)))
    warnOnce(
      `The stack gives the handler of ${types.join(', ')} a type that its code does not handle. ${ADVICE}`,
    );
}
