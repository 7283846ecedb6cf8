import { randomUUID } from 'node:crypto';
import { SQSClient } from '@aws-sdk/client-sqs';
import { DEFAULT_INSTANCES } from '../lambda.ts';
import type { VirtualClock } from './clock.ts';
import { MODEL } from './model.ts';
import type { FunctionName, Invoke } from './shop.ts';

/** The construct's defaults for a queue. There is no batching window. */
const BATCH_SIZE = 10;
const MAX_CONCURRENCY = 2;
const TIMEOUT_MS = 30_000;

/** A message as a client sends it to SQS. */
interface Entry {
  readonly Id?: string;
  readonly MessageBody: string;
  readonly DelaySeconds?: number;
  readonly MessageAttributes?: Record<string, { DataType: string; StringValue: string }>;
}

type Send = Entry & { readonly QueueUrl: string; readonly Entries?: Entry[] };

/** A function's instances, and the queue that triggers it. */
interface Deployed {
  readonly idle: Invoke[];
  readonly queue: object[];
  readonly maxConcurrency: number;
  /** How many invocations the trigger allows so far, and how many it has under way. */
  allowed: number;
  triggered: number;
  ramping: boolean;
}

/** What the cloud has seen since its tally was last taken. */
export class Tally {
  readonly invocations: { readonly name: FunctionName; readonly at: number; readonly ms: number }[] = [];
  /** The queue of each call that sent something. */
  readonly sends: FunctionName[] = [];
  logBytes = 0;
}

/** Lambda and SQS on the virtual clock. A queue has the name of the function that reads it. Nothing is redelivered. */
export class Cloud {
  tally = new Tally();
  readonly errors: unknown[] = [];
  readonly #clock: VirtualClock;
  readonly #start: (name: FunctionName) => Invoke;
  readonly #functions = new Map<FunctionName, Deployed>();
  readonly #concurrency: Partial<Record<FunctionName, number>>;
  #pending = 0;

  /** Takes over this thread's SQS clients and its output. `start` makes a new instance of a function. */
  constructor(clock: VirtualClock, start: (name: FunctionName) => Invoke, handlerConcurrency: number) {
    this.#concurrency = { handler: handlerConcurrency, ingest: DEFAULT_INSTANCES.ingest };
    this.#clock = clock;
    this.#start = start;
    Object.assign(SQSClient.prototype, { send: ({ input }: { input: Send }) => this.#send(input) });
    process.stdout.write = process.stderr.write = (text: string) => {
      this.tally.logBytes += Buffer.byteLength(text);
      return true;
    };
  }

  /** Whether a function runs, or a message is on its way to one. */
  get busy(): boolean {
    return this.#pending > 0;
  }

  /** Runs `work` after `ms`. The cloud is busy until it ends. */
  later(ms: number, work: () => unknown): void {
    this.#pending++;
    void this.#clock
      .sleep(ms)
      .then(work)
      .catch((error) => this.errors.push(error))
      .finally(() => this.#pending--);
  }

  /** Uses the instance that finished last, or starts another if all are busy. */
  async invoke(name: FunctionName, event: object): Promise<void> {
    const { idle } = this.#function(name);
    const instance = idle.pop() ?? this.#start(name);
    const at = this.#clock.now;
    const response = await instance(event, {
      getRemainingTimeInMillis: () => at + TIMEOUT_MS - this.#clock.now,
      functionName: `Shop-Relaybox-${name}-AbCdEfGhIjKl`,
      awsRequestId: randomUUID(),
    });
    if (Object(response).batchItemFailures?.length > 0) throw new Error(`${name} did not accept a record`);
    this.tally.invocations.push({ name, at, ms: this.#clock.now - at });
    idle.push(instance);
  }

  async #send(call: Send): Promise<object> {
    const name = call.QueueUrl.split('/').at(-1) as FunctionName;
    const entries = call.Entries ?? [call];
    this.tally.sends.push(name);
    this.later(MODEL.queueCallMs + (call.DelaySeconds ?? 0) * 1000, () => {
      this.#function(name).queue.push(...entries.map((entry) => recordOf(entry, name)));
      this.#trigger(name);
    });
    await this.#clock.sleep(MODEL.queueCallMs);
    return { Successful: entries.map(({ Id }) => ({ Id, MessageId: randomUUID() })), Failed: [] };
  }

  #trigger(name: FunctionName): void {
    const fn = this.#function(name);
    while (fn.queue.length > 0 && fn.triggered < fn.allowed) {
      const Records = fn.queue.splice(0, BATCH_SIZE);
      fn.triggered++;
      this.later(MODEL.triggerMs, async () => {
        await this.invoke(name, { Records });
        fn.triggered--;
        this.#trigger(name);
      });
    }
    if (fn.queue.length === 0 || fn.ramping || fn.allowed === fn.maxConcurrency) return;
    fn.ramping = true;
    this.later(MODEL.rampMs, () => {
      fn.ramping = false;
      fn.allowed++;
      this.#trigger(name);
    });
  }

  #function(name: FunctionName): Deployed {
    const known = this.#functions.get(name);
    if (known) return known;
    const maxConcurrency = this.#concurrency[name] ?? MAX_CONCURRENCY;
    const allowed = Math.min(MODEL.firstInvocations, maxConcurrency);
    const fn = { idle: [], queue: [], maxConcurrency, allowed, triggered: 0, ramping: false };
    this.#functions.set(name, fn);
    return fn;
  }
}

function recordOf({ MessageBody, MessageAttributes = {} }: Entry, queue: string): object {
  const attributes = Object.entries(MessageAttributes).map(([name, { DataType, StringValue }]) => [
    name,
    { dataType: DataType, stringValue: StringValue },
  ]);
  return {
    messageId: randomUUID(),
    receiptHandle: randomUUID(),
    body: MessageBody,
    attributes: { ApproximateReceiveCount: '1' },
    messageAttributes: Object.fromEntries(attributes),
    eventSource: 'aws:sqs',
    eventSourceARN: `arn:aws:sqs:us-east-1:000000000000:${queue}`,
  };
}
