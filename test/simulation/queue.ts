import type { DelayedRecord } from '../../shared/inbox/sqs/consume.ts';
import type { SqsBatchResponse } from '../../shared/inbox/sqs/records.ts';
import { fifoGroupOf, type SqsRecord } from '../../shared/message/envelope/record.ts';
import type { LambdaFunction } from './lambda.ts';
import { DEFAULT_CAP } from './settings.ts';
import type { World } from './world.ts';

/** A consumer's queue moves a record to its dead-letter queue after this many receives. */
const MAX_RECEIVES = 3;

/**
 * An SQS queue that triggers a function. A standard queue has up to `cap` batches under way, in any order. A FIFO queue has one,
 * and holds back a group while one of its records is hidden.
 */
export class Queue {
  readonly #world: World;
  readonly #function: LambdaFunction;
  readonly #fifo: boolean;
  readonly #ofConsumer: boolean;
  readonly #cap: number;
  #visible: SqsRecord[] = [];
  readonly #hiddenGroups = new Set<string | undefined>();
  /** Visibility timeouts that the function has changed, in milliseconds, by SQS's message id. */
  readonly #delays = new Map<string, number>();
  #pollers = 0;

  constructor(
    world: World,
    triggered: LambdaFunction,
    { fifo = false, ofConsumer = false, cap = DEFAULT_CAP } = {},
  ) {
    this.#world = world;
    this.#function = triggered;
    this.#fifo = fifo;
    this.#ofConsumer = ofConsumer;
    this.#cap = fifo ? 1 : cap;
  }

  send(record: SqsRecord, delayMs = 0): void {
    this.#world.clock.outside(delayMs, () => {
      this.#visible.push(record);
      void this.#poll();
    });
  }

  delay({ record, seconds }: DelayedRecord): void {
    this.#delays.set(record.messageId, Math.ceil(seconds) * 1000);
  }

  async #poll(): Promise<void> {
    if (this.#pollers >= this.#cap) return;
    const world = this.#world;
    this.#pollers += 1;
    while (this.#visible.length > 0) {
      await world.clock.sleep(world.clock.between(1, 50));
      const Records = this.#receive();
      if (Records.length === 0) break;
      const began = world.clock.now;
      const response = (await this.#function.invoke({ Records })) as SqsBatchResponse | undefined;
      const failed = response?.batchItemFailures.map(({ itemIdentifier }) => itemIdentifier);
      const left = Records.filter(({ messageId }) => failed?.includes(messageId) ?? true);
      const dead = left.filter((record) => this.#ofConsumer && receivesOf(record) >= MAX_RECEIVES);
      if (this.#ofConsumer) world.emit('consumed', { records: Records, left, dead, began });
      const again = left.filter((record) => !dead.includes(record));
      for (const group of Map.groupBy(again, (record) => fifoGroupOf(record) ?? record).values())
        this.#hide(group);
    }
    this.#pollers -= 1;
  }

  #receive(): SqsRecord[] {
    const free = this.#visible.filter(
      (record) => !this.#fifo || !this.#hiddenGroups.has(fifoGroupOf(record)),
    );
    const from = this.#fifo ? 0 : Math.floor(this.#world.clock.between(0, Math.max(0, free.length - 10)));
    const records = free.slice(from, from + 10);
    this.#visible = this.#visible.filter((record) => !records.includes(record));
    return records.map((record) => ({
      ...record,
      attributes: { ...record.attributes, ApproximateReceiveCount: String(receivesOf(record) + 1) },
    }));
  }

  /** Takes one record, or those of one FIFO group. */
  #hide(records: readonly SqsRecord[]): void {
    const [first] = records as [SqsRecord];
    const ms = this.#delays.get(first.messageId) ?? 6 * this.#function.timeoutMs;
    this.#delays.delete(first.messageId);
    // A consumer's retries hold up neither box.
    if (!this.#ofConsumer) this.#world.disturb(ms);
    this.#hiddenGroups.add(fifoGroupOf(first));
    this.#world.clock.outside(ms, () => {
      this.#hiddenGroups.delete(fifoGroupOf(first));
      this.#visible.unshift(...records);
      void this.#poll();
    });
  }
}

function receivesOf({ attributes }: SqsRecord): number {
  return Number(attributes?.ApproximateReceiveCount ?? 0);
}
