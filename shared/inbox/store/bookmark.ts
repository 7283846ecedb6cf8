import type { DriverRow } from '../../core/values.ts';

/** Below this many claimed messages, reading from the head of the index is cheap anyway. */
const MIN_CLAIMED = 1_000;
/** The bookmark trails by this many claims, which covers most late commits and released messages. */
const TRAIL = 4;
const MAX_USE_MS = 1_000;

/**
 * Remembers where a busy lane's due messages begin. While an old snapshot blocks vacuum, every handled message leaves a
 * dead entry at the head of the index, and a claim that starts there gets slower with each one.
 *
 * It is only a hint. It chooses which messages or keys to claim, never the order within a key. A claim starts from the
 * head whenever the bookmark finds nothing, and after each second of using it.
 */
export class Bookmark {
  #lowest: number[] = [];
  #claimed = 0;
  #usedSince: number | undefined;

  /** Runs a claim from the bookmark or from the head. */
  async claim<Found extends { readonly rows: readonly DriverRow[] }>(
    claim: (from?: string) => Promise<Found>,
  ): Promise<Found> {
    this.#usedSince ??= performance.now();
    const usable = this.#claimed >= MIN_CLAIMED && performance.now() - this.#usedSince < MAX_USE_MS;
    let found = usable ? await claim(String(Math.min(...this.#lowest, Number.MAX_SAFE_INTEGER))) : undefined;
    if (!found?.rows.length) {
      found = await claim();
      this.#usedSince = undefined;
    }
    const sequences = found.rows.map((row) => Number(row['sequence']));
    const lowest = sequences.reduce((a, b) => Math.min(a, b), Infinity);
    if (sequences.length > 0) this.#lowest = [...this.#lowest, lowest].slice(-TRAIL);
    this.#claimed += found.rows.length;
    return found;
  }
}
