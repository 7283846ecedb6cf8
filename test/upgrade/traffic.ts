import { setTimeout as sleep } from 'node:timers/promises';
import type { SQSRecord } from 'aws-lambda';
import type pg from 'pg';
import { expect } from 'vitest';
import type { LocalQueue } from '../../local/stand-ins/sqs.ts';
import type { SqsBatchResponse } from '../../shared/inbox/sqs/records.ts';
import type { Brokers } from '../releases/support/brokers.ts';
import { add, type Installation } from '../releases/support/installation.ts';
import type { States } from '../releases/support/states.ts';
import { until } from '../support/until.ts';

const KEYS = 4;
const messageType = 'order.numbered';

type Order = { readonly n: number };
type Receiver = (event: unknown) => Promise<SqsBatchResponse>;

/**
 * Numbered orders on two ways: by a FIFO queue into the inbox, and by a bus to an `sqsConsumer`. Both ends write to the
 * table `effects`, in the message's transaction.
 */
export class Traffic {
  readonly #pool: pg.Pool;
  readonly #brokers: Brokers;
  /** Each order's two ids. */
  readonly #sent: string[][] = [];
  readonly #delivered = { inbox: [] as SQSRecord[], consumer: [] as SQSRecord[] };

  constructor(pool: pg.Pool, brokers: Brokers) {
    this.#pool = pool;
    this.#brokers = brokers;
  }

  async prepare(): Promise<void> {
    await this.#pool.query('CREATE TABLE effects (place serial, way text, id text, n integer)');
  }

  async produce(version: Installation, count: number): Promise<void> {
    for (let made = 0; made < count; made++) {
      const n = this.#sent.length;
      const order = { messageType, payload: { n }, partitionKey: `key-${n % KEYS}` };
      this.#sent.push(
        await add(version, this.#pool, [
          { ...order, destination: 'fifo' },
          { ...order, destination: 'bus' },
        ]),
      );
    }
  }

  /** Produces until `work` has ended. */
  async during(version: Installation, work: Promise<unknown>): Promise<void> {
    const stop = repeat(() => this.produce(version, 1));
    await work.finally(stop);
  }

  /** One invocation of a version's relay. */
  relayOf({ lambda }: Installation, sets: readonly States[]): () => Promise<unknown> {
    const relay = lambda.createRelay({
      destinations: new Map(sets.flatMap((states) => states.destinations)),
    });
    return () => relay({});
  }

  /** Starts a version's workers. The result stops them, and rejects if one of their invocations failed. */
  start(version: Installation, sets: readonly States[]): () => Promise<void> {
    const { ingest, consumer, handler } = this.#receivers(version);
    const { fifo, bus } = this.#brokers.queues;
    const stops = [
      repeat(this.relayOf(version, sets)),
      repeat(() => this.#deliver(fifo, ingest, this.#delivered.inbox)),
      repeat(() => this.#deliver(bus, consumer, this.#delivered.consumer)),
      repeat(() => handler({})),
    ];
    return async () => void (await Promise.all(stops.map((stop) => stop())));
  }

  /** Waits until every order so far has had its two effects. */
  async drained(): Promise<void> {
    const count = async () => (await this.#pool.query('SELECT count(*)::int FROM effects')).rows[0].count;
    await until(count, (effects) => effects >= 2 * this.#sent.length, 60_000);
  }

  /** Delivers every record a second time, then expects each order once on each way, and in order by the inbox. */
  async expectEachOnce(version: Installation): Promise<void> {
    const { ingest, consumer, handler } = this.#receivers(version);
    expect(await ingest({ Records: this.#delivered.inbox })).toEqual({ batchItemFailures: [] });
    expect(await consumer({ Records: this.#delivered.consumer })).toEqual({ batchItemFailures: [] });
    await handler({});
    const effects = async (way: string, order: string) =>
      (await this.#pool.query(`SELECT id, n FROM effects WHERE way = $1 ORDER BY ${order}`, [way])).rows;
    const sent = (place: number) => this.#sent.map((ids, n) => ({ id: ids[place], n }));
    expect(await effects('inbox', `n % ${KEYS}, place`)).toEqual(
      sent(0).sort((a, b) => (a.n % KEYS) - (b.n % KEYS)),
    );
    expect(await effects('consumer', 'n')).toEqual(sent(1));
  }

  #receivers({ lambda }: Installation) {
    const sql = 'INSERT INTO effects (way, id, n) VALUES ($1, $2, $3)';
    return {
      ingest: lambda.createIngest(),
      handler: lambda.inboxHandler<Order>({ messageType }, async ({ id, payload }, { tx }) => {
        await tx.query(sql, ['inbox', id, payload.n]);
      }),
      consumer: lambda.sqsConsumer<Order>({ consumer: 'emails' }, async ({ id, payload }, { tx }) => {
        await tx.query(sql, ['consumer', id, payload.n]);
      }),
    };
  }

  async #deliver(queue: LocalQueue, receiver: Receiver, delivered: SQSRecord[]): Promise<void> {
    const records = await this.#brokers.receive(queue);
    if (records.length === 0) return;
    const { batchItemFailures } = await receiver({ Records: records });
    const done = records.filter(
      ({ messageId }) => !batchItemFailures.some(({ itemIdentifier }) => itemIdentifier === messageId),
    );
    delivered.push(...done);
    await this.#brokers.remove(queue, done);
  }
}

/** Repeats work until the result is called. That rejects if the work did. */
export function repeat(work: () => Promise<unknown>): () => Promise<void> {
  let stopped = false;
  const running = (async () => {
    for (; !stopped; await sleep(20)) await work();
  })();
  running.catch(() => undefined);
  return () => {
    stopped = true;
    return running;
  };
}
