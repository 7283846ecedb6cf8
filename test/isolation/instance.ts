import { silent } from '../../shared/core/telemetry.ts';
import { ingest } from '../../shared/inbox/sqs/ingest.ts';
import type { HandlingPolicy } from '../../shared/inbox/worker/options.ts';
import { inboxBatchHandlerFor } from '../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import type { TypePolicy } from '../../shared/lambda/functions/inbox-handler-options.ts';
import { maintainFor } from '../../shared/lambda/functions/maintain.ts';
import { relayFor } from '../../shared/lambda/functions/relay.ts';
import { sqsConsumerFor } from '../../shared/lambda/functions/sqs-consumer.ts';
import { withTransactionFor } from '../../shared/lambda/functions/with-transaction.ts';
import { sharedAdmin, sharedConnections } from '../../shared/lambda/runtime/connections.ts';
import { HARNESS } from '../../shared/lambda/runtime/harness.ts';
import { readSettings, type Settings } from '../../shared/lambda/settings/environment.ts';
import type { HandlerContextOf } from '../../shared/lambda/transaction/bound-handler.ts';
import type { TransactionTools } from '../../shared/lambda/transaction/tools.ts';
import type { NewInboxMessage } from '../../shared/message/inbox-message.ts';
import type { Message, OutgoingMessage } from '../../shared/message/message.ts';
import type { Publisher } from '../../shared/publish/publisher.ts';
import { replaceWaker } from '../../shared/publish/wake.ts';
import { wakeBody } from '../../shared/publish/waker.ts';
import { adminEngine, lambdaEngine } from '../support/engine/lambda.ts';
import { recordOf } from '../support/engine/receiving.ts';
import type { EngineDatabase, TestTx } from '../support/engine/test-engine.ts';
import { DESTINATION, named, SOURCE } from './rows.ts';

/** A type's handler. Each one first writes its message's name to the table of effects. */
export interface Handler extends TypePolicy<TestTx>, Pick<HandlingPolicy, 'parallelism'> {
  readonly batched?: true;
  /** A second type of the same function, which makes it survey. */
  readonly beside?: string;
  readonly handle?: (context: HandlerContextOf<TestTx>, names: readonly string[]) => unknown;
}

/** What the instances of one schedule share. */
export interface Scene {
  readonly db: EngineDatabase;
  /** A store remembers its last claims for each consumer. A new consumer makes every schedule start alike. */
  readonly consumer: string;
  readonly handlers: Readonly<Record<string, Handler>>;
  readonly invocationMs: number;
  /** The names of the messages that the broker has accepted. */
  readonly published: string[];
}

/** The startup check only reads, so its statements would add stops and find nothing. */
const engine: typeof lambdaEngine = {
  ...lambdaEngine,
  connect: (...given) => ({ ...lambdaEngine.connect(...given), check: async () => undefined }),
};

export const RELAY = 'relay';
const AN_HOUR = { firstSeconds: 3_600, factor: 1, maxSeconds: 3_600 };

/** Relaybox's real functions, on connections of their own. Their wakes wait in a list until they are delivered. */
export class Instance {
  readonly consumer: string;
  readonly #scene: Scene;
  readonly #settings: Settings;
  readonly #context: object;
  readonly #wakes: { worker: string; seconds: number; hops: number }[] = [];

  constructor(url: string, scene: Scene) {
    const { consumer, handlers } = scene;
    const queues = Object.keys(handlers).map((type) => [type, this.#wakeQueue(url, type)]);
    this.consumer = consumer;
    this.#scene = scene;
    this.#settings = {
      ...readSettings({ RELAYBOX_DATABASE_URL: url }),
      consumer,
      wakeQueueUrl: this.#wakeQueue(url, RELAY),
      inboxWakeQueueUrls: Object.fromEntries(queues),
    };
    this.#context = {
      [HARNESS]: { settings: this.#settings, telemetry: silent },
      getRemainingTimeInMillis: () => scene.invocationMs,
    };
  }

  get inbox() {
    return sharedConnections(engine, this.#settings, { max: 2 }).inbox;
  }

  get maintenance() {
    return sharedAdmin(adminEngine, this.#settings, { max: 2 }).maintenance;
  }

  transaction<Result>(work: (tools: TransactionTools<TestTx>) => Result): Promise<Awaited<Result>> {
    return withTransactionFor(engine)(work, { context: this.#context, serializeKeys: true });
  }

  /** Sends an operator's request to the maintain function. */
  command(request: object): Promise<unknown> {
    return maintainFor(adminEngine)({ settings: this.#settings })(request, this.#context);
  }

  async ingest(messages: readonly NewInboxMessage[]): Promise<void> {
    const { batchItemFailures } = await ingest(messages.map(asRecord), {
      store: this.inbox,
      consumer: this.consumer,
      source: SOURCE,
      cloudEventIdentity: 'id',
      wake: async (types) => types.forEach((type) => void this.wake(type)),
    });
    if (batchItemFailures.length > 0) throw new Error('Ingest left records on the queue');
  }

  async consume(message: NewInboxMessage): Promise<void> {
    const consume = sqsConsumerFor(engine)({ source: SOURCE, cloudEventIdentity: 'id' }, ({ id }, { tx }) =>
      this.#scene.db.effects.write(tx, id),
    );
    const { batchItemFailures } = await consume({ Records: [asRecord(message)] }, this.#context);
    if (batchItemFailures.length > 0) throw new Error('The consumer left its record on the queue');
  }

  /** Invokes the relay, or the handler of a type, as a wake does. */
  async invoke(worker: string, hops = 0): Promise<void> {
    const run = worker === RELAY ? this.#relay() : this.#handler(worker);
    await run({ Records: [recordOf(wakeBody(hops))] }, this.#context);
  }

  wake(worker: string, seconds = 0, hops = 0): void {
    this.#wakes.push({ worker, seconds, hops });
  }

  /** Delivers the wakes that are due within this time, and those that they cause. A worker's wakes arrive together. */
  async deliverWakes(withinSeconds: number): Promise<void> {
    const due = () => this.#wakes.filter(({ seconds }) => seconds <= withinSeconds);
    // A worker that waits for a time asks for the same wake again and again, because no time passes here.
    for (let left = 20, [next] = due(); next && left > 0; left--, [next] = due()) {
      const batch = due().filter(({ worker }) => worker === next?.worker);
      for (const wake of batch) this.#wakes.splice(this.#wakes.indexOf(wake), 1);
      await this.invoke(next.worker, Math.min(...batch.map(({ hops }) => hops)));
    }
  }

  #wakeQueue(url: string, worker: string): string {
    const queue = `http://127.0.0.1:${new URL(url).port}/${worker}`;
    const wakeIn = async (seconds: number, hops = 0) => this.wake(worker, seconds, hops);
    replaceWaker(queue, {
      wake: (hops) => wakeIn(0, hops),
      wakeInBacklog: () => wakeIn(0),
      wakeIn,
      passOn: async () => undefined,
    });
    return queue;
  }

  #handler(messageType: string) {
    const { batched, beside, handle, ...policy } = this.#scene.handlers[messageType] ?? {};
    const shared = { parallelism: 1, retry: AN_HOUR, ...policy };
    const options = { messageType, ...shared };
    const handler = async (given: Message | Message[], context: HandlerContextOf<TestTx>) => {
      const names = [given].flat().map(({ id }) => id);
      for (const name of names) await this.#scene.db.effects.write(context.tx, name);
      await handle?.(context, names);
    };
    if (beside)
      return inboxHandlerFor(engine)(
        { [messageType]: { handle: handler }, [beside]: { handle: handler } },
        shared,
      );
    return batched
      ? inboxBatchHandlerFor(engine)(options, handler)
      : inboxHandlerFor(engine)(options, handler);
  }

  #relay() {
    const destinations = new Map([[DESTINATION, broker(this.#scene.published) as Publisher]]);
    return relayFor(engine)({ settings: this.#settings, destinations, relay: { retry: AN_HOUR } });
  }
}

/** Accepts every message, except those of the types `failed` and `rejected`. */
function broker(published: string[]): Publisher<OutgoingMessage> {
  return {
    limits: { entries: 10, callBytes: 1_000_000, ordered: false },
    prepare: (entry) => ({ entry, bytes: 1 }),
    send: async (entries) =>
      entries.map(({ id, messageType }) => {
        if (messageType === 'failed' || messageType === 'rejected')
          return { kind: messageType, reason: 'No' };
        published.push(named(id));
        return { kind: 'published' };
      }),
    classify: (error) => ({ kind: 'unavailable', reason: String(error) }),
  };
}

function asRecord({ id, messageType: type, partitionKey: partitionkey, payload: data }: NewInboxMessage) {
  return recordOf({ specversion: '1.0', source: SOURCE, id, type, partitionkey, data });
}
