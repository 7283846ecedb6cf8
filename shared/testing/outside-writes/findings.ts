import { TransactionError } from '../../core/errors.ts';
import { addressOf } from '../../lambda/settings/address.ts';
import { writeListeners } from './watcher.ts';

/** A box's writes outside `tx`, until one of its calls rejects with them. A throw in the handler could be caught. */
export class OutsideWrites {
  readonly #address: string;
  readonly #problems = new Set<string>();

  constructor(url: string, acceptedTypes: readonly string[]) {
    this.#address = addressOf({ url });
    writeListeners.set(this.#address, (messageType, problem) => {
      if (acceptedTypes.includes(messageType)) return;
      const accept = `If that write is safe to repeat, pass acceptOutsideWrites: [${JSON.stringify(messageType)}] to testRelaybox.`;
      this.#problems.add(messageType ? `${problem}\n${accept}` : problem);
    });
  }

  /** Throws what has been found since the last call. */
  throwIfAny(): void {
    if (this.#problems.size === 0) return;
    const text = [...this.#problems].join('\n');
    this.#problems.clear();
    throw new TransactionError(text);
  }

  stop(): void {
    writeListeners.delete(this.#address);
  }
}
