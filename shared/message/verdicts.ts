import type { Catalogue } from './catalogue.ts';
import type { NewMessage, OutboxRow } from './message.ts';
import { checkMessage } from './schema.ts';
import { serialisePayload } from './serialise.ts';

/** Why the message at this place in the list cannot be added. */
export interface Refusal {
  readonly error: unknown;
  readonly index: number;
}

type Stored = Pick<OutboxRow, 'payload' | 'partitionKey' | 'tenant'>;

type Retake = (message: Pick<NewMessage, 'messageType' | 'payload'>, index: number) => void;

/**
 * Validates the messages of one add, in order. Schemas that answer at once run at the call. An async schema may ask a
 * database or a service, so the messages behind it wait, and run one at a time.
 */
export class Verdicts {
  readonly #catalogue: Catalogue;
  readonly #waiting = new Map<number, NewMessage>();
  /** The first verdict that was not an immediate pass. */
  #open: Promise<Refusal | undefined> | undefined;

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  ask(given: Pick<NewMessage, 'messageType' | 'payload'>, index: number): void {
    const message = { ...given } as NewMessage;
    if (this.#open) this.#waiting.set(index, message);
    else this.#open = this.#check(message, index);
  }

  /**
   * @param rows what was serialised at the call
   * @param retake serialises a message again. A schema may change a payload in place, as Ajv does to remove fields
   */
  async firstRefusal(rows: readonly Stored[], retake: Retake): Promise<Refusal | undefined> {
    let refusal = await this.#open;
    for (const [index, message] of this.#waiting)
      refusal ??= await this.#checkLate(asAtCall(message, rows[index]), index, retake);
    return refusal;
  }

  /** Takes only the changes that a schema makes before it first waits. A later change could be the caller's. */
  async #checkLate(message: NewMessage, index: number, retake: Retake): Promise<Refusal | undefined> {
    const before = jsonOf(message.payload);
    const verdict = this.#check(message, index);
    try {
      if (jsonOf(message.payload) !== before) retake(message, index);
    } catch (error) {
      return (await verdict) ?? { error, index };
    }
    return await verdict;
  }

  #check(message: NewMessage, index: number): Promise<Refusal | undefined> | undefined {
    try {
      return checkMessage(this.#catalogue, message)?.then(
        () => undefined,
        (error: unknown) => ({ error, index }),
      );
    } catch (error) {
      return Promise.resolve({ error, index });
    }
  }
}

/** A schema gets the caller's own payload, unless that has changed since the call. It then gets the one that is stored. */
function asAtCall(message: NewMessage, row: Stored | undefined): NewMessage {
  if (row === undefined || jsonOf(message.payload) === row.payload) return message;
  // The copy has text in place of dates, so its key and its tenant must not be computed again.
  const { partitionKey, tenant } = row;
  const payload: unknown = JSON.parse(row.payload);
  return { ...message, payload, tenant, ...(partitionKey !== null && { partitionKey }) };
}

function jsonOf(payload: unknown): string | undefined {
  try {
    return serialisePayload(payload);
  } catch {
    return undefined;
  }
}
