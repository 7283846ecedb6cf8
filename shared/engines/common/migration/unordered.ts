/** Stops the deployment after which `outbox.add` would refuse a partition key that the application sends. */
import { createHash } from 'node:crypto';
import { ConfigurationError } from '../../../core/errors.ts';

/** An engine's side of the search. */
export interface KeySearch {
  /** Those of these destinations that have a message with a key, among any `rows` and the `rows` that ended last. */
  keyedDestinations(destinations: readonly string[], rows: number): Promise<readonly string[]>;
  /** Adds a row to the record of steps. */
  record(version: number, step: string): Promise<void>;
}

/** No index has the keys of published messages, and a deployment cannot wait for a scan of every row. */
const MAX_ROWS = 500_000;

/**
 * Each destination is searched until it has passed once. From then on, a key can come only from SQL, which is no reason
 * to stop a deployment.
 */
export async function refuseStoredKeys(
  search: KeySearch,
  unordered: readonly string[],
  done: ReadonlySet<string>,
): Promise<void> {
  const unchecked = unordered.filter((name) => !done.has(`1 ${stepOf(name)}`));
  if (unchecked.length === 0) return;
  const keyed = await search.keyedDestinations(unchecked, MAX_ROWS);
  if (keyed.length > 0) {
    throw new ConfigurationError(
      `The outbox has messages with a partition key for ${keyed.join(', ')}. A queue or topic that is not FIFO loses their order, so outbox.add would refuse such messages after this deployment. Set keyed: true on each of these destinations, and accept the finding "order". That keeps them as they are. If their order matters, then switch to FIFO, as docs/guides/change-a-running-stack.md says.`,
    );
  }
  for (const name of unchecked) await search.record(1, stepOf(name));
}

/** A destination's name can be longer than a step's. */
function stepOf(destination: string): string {
  return `no keys ${createHash('sha256').update(destination).digest('hex').slice(0, 16)}`;
}
