import { type HandlingReport, handleDue } from '../../shared/inbox/worker/handle-due.ts';
import type { InvocationOptions, TypeOptions } from '../../shared/inbox/worker/options.ts';

/** A run's options and a type's in one object, so that a test can override any of them with one spread. */
export type HandleOptions<Payload, Tx> = InvocationOptions<Tx> & TypeOptions<Payload, Tx>;

const OF_A_TYPE =
  `messageType handler batched onFailed remembered batchSize maxRetries retry rate onFailedKey onLeaseLost
  isUnavailable keepQueryValues schema messages raw largeIntegers hasShortLockWaits`.split(/\s+/);

/** Makes one run, in which these types all have the same options. */
export function handleTypes<Payload, Tx>(
  options: HandleOptions<Payload, Tx>,
  messageTypes = [options.messageType],
): Promise<HandlingReport> {
  const { run = [], type = [] } = Object.groupBy(Object.entries(options), ([name]) =>
    OF_A_TYPE.includes(name) ? 'type' : 'run',
  );
  const types = messageTypes.map((messageType) => ({ ...Object.fromEntries(type), messageType }));
  return handleDue(Object.fromEntries(run), types);
}
