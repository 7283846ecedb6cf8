import type { SqsBatchResponse } from '../../shared/inbox/sqs/records.ts';
import type { InvocationContext } from '../../shared/lambda/runtime/invocation.ts';
import type { SqsRecord } from '../../shared/message/envelope/record.ts';
import { type Process, runIn } from './clock.ts';
import type { World } from './world.ts';

export type Entry = (event: unknown, context: InvocationContext) => Promise<unknown>;

/** A process that has loaded a function's code. */
export interface Instance {
  readonly process: Process;
  readonly entry: Entry;
}

export const COLD_START_MS = 800;

/** A function on Lambda: each invocation takes an idle instance, or starts one. */
export class LambdaFunction {
  readonly timeoutMs: number;
  readonly #world: World;
  readonly #start: () => Instance;
  readonly #idle: Instance[] = [];

  constructor(world: World, timeoutSeconds: number, start: () => Instance) {
    this.#world = world;
    this.timeoutMs = timeoutSeconds * 1000;
    this.#start = start;
  }

  /** Makes the next invocations cold starts. */
  recycle(): void {
    this.#idle.length = 0;
  }

  /** Resolves with the response, or with undefined if the invocation failed. */
  async invoke(event: unknown): Promise<unknown> {
    const world = this.#world;
    const { clock } = world;
    const warm = this.#idle.pop();
    if (!warm) await clock.sleep(clock.between(100, COLD_START_MS));
    const instance = warm ?? this.#start();
    const { process, entry } = instance;
    const [began, end] = [clock.now, clock.now + this.timeoutMs];
    const { promise, resolve } = Promise.withResolvers<unknown>();
    // An instance that is frozen beyond its timeout still thaws, which is harsher than Lambda.
    const timeout = clock.outside(this.timeoutMs, () => {
      if (world.lostWakesEnd < began) world.violate('deadline', `${process.name} ran into its timeout`);
      resolve(undefined);
    });
    runIn(process, () => entry(event, { getRemainingTimeInMillis: () => end - clock.now }))
      .catch((error: unknown) => {
        if (process.killed) return;
        world.log(`fails: ${error}`, process);
        if (world.lostWakesEnd < began) world.violate('no error', `${process.name} failed: ${error}`);
        world.disturb(0, { losesWakes: true });
      })
      .then((response) => {
        timeout.run = undefined;
        if (!process.killed && clock.now <= end) this.#idle.push(instance);
        resolve(process.killed ? undefined : response);
      });
    return await promise;
  }
}

/** An SQS queue that triggers a function. A FIFO queue has one batch under way, and a standard queue two, in any order. */
export class Queue {
  readonly #world: World;
  readonly #consumer: LambdaFunction;
  readonly #fifo: boolean;
  readonly #visible: SqsRecord[] = [];
  #pollers = 0;

  constructor(world: World, consumer: LambdaFunction, fifo = false) {
    this.#world = world;
    this.#consumer = consumer;
    this.#fifo = fifo;
  }

  send(record: SqsRecord, delayMs = 0): void {
    this.#world.clock.outside(delayMs, () => {
      this.#visible.push(record);
      if (this.#pollers < (this.#fifo ? 1 : 2)) void this.#poll();
    });
  }

  async #poll(): Promise<void> {
    const { clock } = this.#world;
    this.#pollers += 1;
    while (this.#visible.length > 0) {
      await clock.sleep(clock.between(1, 50));
      const from = this.#fifo ? 0 : Math.floor(clock.between(0, Math.max(0, this.#visible.length - 10)));
      const Records = this.#visible.splice(from, 10);
      if (Records.length === 0) break;
      const response = (await this.#consumer.invoke({ Records })) as SqsBatchResponse | undefined;
      const failed = response?.batchItemFailures.map(({ itemIdentifier }) => itemIdentifier);
      const again = Records.filter(({ messageId }) => failed?.includes(messageId) ?? true);
      if (again.length > 0) await this.#redeliver(again);
    }
    this.#pollers -= 1;
  }

  async #redeliver(records: readonly SqsRecord[]): Promise<void> {
    const visibilityMs = 6 * this.#consumer.timeoutMs;
    this.#world.disturb(visibilityMs);
    if (!this.#fifo) for (const record of records) this.send(record, visibilityMs);
    else {
      await this.#world.clock.sleep(visibilityMs);
      this.#visible.unshift(...records);
    }
  }
}
