import type { SQSEvent } from 'aws-lambda';
import type { Message } from '../message/message.ts';
import type { Target } from './functions.ts';
import type { Delivery } from './tables.ts';

const VISIBILITY_SECONDS = 30;
const MAX_RECEIVE_COUNT = 5;

interface Entry {
  readonly target: Target;
  readonly event: SQSEvent;
  message: Message;
  hiddenSeconds: number;
  delivery: Delivery;
}

/** Stands in for the FIFO queue and dead-letter queue of every `sqsConsumer`. Its time moves only by `advance`. */
export class Queues {
  readonly deadLetters: Delivery[] = [];
  readonly #entries = new Set<Entry>();

  /** The result's `delivery` follows the message. */
  send(target: Target, message: Message, event: SQSEvent): { readonly delivery: Delivery } {
    const { id, messageType, payload, tenant } = message;
    const delivery: Delivery = {
      id,
      messageType,
      payload,
      ...(tenant !== undefined && { tenant }),
      outcome: 'waiting',
      reason: undefined,
      stack: undefined,
    };
    const entry = { target, event, message, hiddenSeconds: 0, delivery };
    this.#entries.add(entry);
    return entry;
  }

  advance(seconds: number): void {
    for (const entry of this.#entries) entry.hiddenSeconds -= seconds;
  }

  /** Invokes the consumer once for each visible message. Returns false if there was none. */
  async poll(target: Target): Promise<boolean> {
    const blockedKeys = new Set<string>();
    let received = false;
    for (const entry of [...this.#entries].filter((entry) => entry.target === target)) {
      const key = entry.message.partitionKey ?? entry.message.id;
      if (entry.hiddenSeconds <= 0 && !blockedKeys.has(key)) {
        await this.#receive(entry);
        received = true;
      }
      if (this.#entries.has(entry)) blockedKeys.add(key);
    }
    return received;
  }

  async #receive(entry: Entry): Promise<void> {
    const { message } = entry;
    entry.hiddenSeconds = VISIBILITY_SECONDS;
    const event = structuredClone(entry.event);
    for (const { attributes } of event.Records) attributes.ApproximateReceiveCount = String(message.attempt);
    const { counted, logs, delaySeconds, response } = await entry.target.invoke(event);
    const last = logs.findLast(({ level }) => level === 'warn' || level === 'error');
    if (Object(response).batchItemFailures?.length > 0) {
      const outcome = message.attempt < MAX_RECEIVE_COUNT ? 'retrying' : 'failed';
      entry.delivery = {
        ...entry.delivery,
        outcome,
        reason: String(last?.['reason'] ?? last?.message),
        stack: last?.['stack'] as string | undefined,
      };
      entry.message = { ...message, attempt: message.attempt + 1 };
      entry.hiddenSeconds = delaySeconds ?? VISIBILITY_SECONDS;
      if (outcome === 'retrying') return;
      this.deadLetters.push(entry.delivery);
    } else {
      // The handler's own `inbox.add` counts duplicates too.
      const skipped = counted.has('Duplicates') || counted.has('DuplicatesThatDiffer');
      const duplicate = skipped && !counted.has('Handled');
      entry.delivery = { ...entry.delivery, outcome: duplicate ? 'duplicate' : 'processed' };
    }
    this.#entries.delete(entry);
  }
}
