/**
 * The keys in which a discard has had to leave an unfinished message, such as a running one. That message may run
 * again, so the earlier messages of its key stay too. Otherwise it would run behind a hole.
 */
import { digestOfList } from '../../core/digest.ts';
import { State } from '../../message/message.ts';
import { LAST_SEQUENCE } from '../port/port.ts';
import type { Row } from '../port/rows.ts';
import { MAX_SPARED } from '../requests/requests.ts';

export class SparedKeys {
  /** By a key's digest: the last message that was left. Null if an earlier request has left it. */
  readonly #left = new Map<string, Row | null>();

  /** @param earlier the `text` of the previous request */
  constructor(earlier = '') {
    for (const digest of earlier.match(/[\w-]{8}/g) ?? []) this.#left.set(digest, null);
  }

  /** Notes a message that is not discarded. */
  leave(row: Row): void {
    const isUnfinished = row.number('state') < State.Processed;
    if (isUnfinished && row.raw('partition_key') !== null && !this.holds(row))
      this.#left.set(digestOf(row), row);
  }

  /** True if the message must stay. A Failed one that its key has skipped holds nothing up, so it can go. */
  holds(row: Row): boolean {
    const isInLine = row.number('state') < State.Processed || row.flag('blocks_key');
    if (!isInLine || this.#left.size === 0) return false;
    const last = this.#left.get(digestOf(row));
    if (!last) return last === null;
    return sequenceOf(row) <= sequenceOf(last) && row.text('id') !== last.text('id');
  }

  /** True if the next request could not be told of all the keys. */
  get isFull(): boolean {
    return this.#left.size > MAX_SPARED;
  }

  get text(): string {
    return [...this.#left.keys()].slice(-MAX_SPARED).join('');
  }
}

/** Eight characters, so that a cursor stays short, and shows no key. */
function digestOf(row: Row): string {
  const parts = ['destination', 'consumer', 'source', 'partition_key'].map(
    (name) => row.textOrNull(name) ?? '',
  );
  return digestOfList(...parts).toString('base64url', 0, 6);
}

function sequenceOf(row: Row): bigint {
  return BigInt(row.textOrNull('sequence') ?? LAST_SEQUENCE);
}
