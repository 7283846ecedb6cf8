import { type FaultGate, openGate } from '../../../local/stand-ins/faults.ts';
import {
  type LocalQueue,
  type LocalSqs,
  localAws,
  type QueueOptions,
  startSqs,
} from '../../../local/stand-ins/sqs.ts';
import { Deadline } from '../../../shared/core/deadline.ts';
import { silent, type Telemetry } from '../../../shared/core/telemetry.ts';
import { type RelayReport, runRelay } from '../../../shared/outbox/relay.ts';
import { type RelayOptions, relayDefaults } from '../../../shared/outbox/relay-options.ts';
import type { FullOutboxStore } from '../../../shared/outbox/store/store.ts';
import type { Publisher } from '../../../shared/publish/publisher.ts';
import { SqsPublisher, sqsClient } from '../../../shared/publish/sqs.ts';
import { LONG_MS } from '../patience.ts';
import { engine } from './engine.ts';
import type { EngineDatabase } from './test-engine.ts';

/** A database, an SQS behind a gate for faults, and relays between them. */
export interface RelayWorld {
  readonly db: EngineDatabase;
  readonly sqs: LocalSqs;
  readonly gate: FaultGate;
  /** Creates a queue and maps a destination of the same name to it, through the gate. */
  queue(destination: string, options?: QueueOptions): Promise<LocalQueue>;
  /** Maps a destination to a publisher of the test's own. */
  destination(name: string, publisher: Publisher): void;
  /** A relay with separate connections, like another function instance. `over` wraps its store. */
  relay(
    options?: Partial<RelayOptions>,
    telemetry?: Telemetry,
    over?: (store: FullOutboxStore) => FullOutboxStore,
  ): WorldRelay;
  /** Counts of outbox rows by state. */
  states(): Promise<Record<number, number>>;
  stop(): Promise<void>;
}

/** One relay function. */
export interface WorldRelay {
  readonly store: FullOutboxStore;
  /** Runs one invocation with this much time. */
  run(ms?: number): Promise<RelayReport>;
  /** SIGTERM. */
  abort(): void;
}

interface HttpSettings {
  updateHttpClientConfig(name: string, ms: number): void;
}

/** The real waits, scaled down 10 to 100 times. */
export const quick: Partial<RelayOptions> = {
  retry: { firstSeconds: 0.2, factor: 2, maxSeconds: 1 },
  breaker: { firstSeconds: 0.2, factor: 2, maxSeconds: 1 },
  pollMs: 50,
  mode: 'continuous',
};

export async function createRelayWorld(): Promise<RelayWorld> {
  // The SDK needs credentials even for an emulator.
  process.env['AWS_ACCESS_KEY_ID'] ??= 'local';
  process.env['AWS_SECRET_ACCESS_KEY'] ??= 'local';
  process.env['AWS_REGION'] ??= localAws.region;
  const db = await engine.createDatabase();
  const sqs = await startSqs();
  const gate = await openGate(sqs.endpoint);
  const client = sqsClient({ endpoint: gate.url });
  // A call that times out is repeated, and tests count what arrives.
  const handler = client.config.requestHandler as unknown as HttpSettings;
  handler.updateHttpClientConfig('connectionTimeout', LONG_MS);
  handler.updateHttpClientConfig('requestTimeout', LONG_MS);
  const destinations = new Map<string, Publisher>();
  return {
    db,
    sqs,
    gate,
    async queue(destination, options = {}) {
      const queue = await sqs.createQueue(destination, options);
      const publisher = new SqsPublisher({
        client,
        url: queue.url,
        fifo: options.fifo ?? false,
        source: 'test',
      });
      destinations.set(destination, publisher as Publisher);
      return queue;
    },
    destination(name, publisher) {
      destinations.set(name, publisher);
    },
    relay(options = {}, telemetry = silent, over = (store) => store) {
      const store = over(db.instance().outbox);
      const stopping = new AbortController();
      return {
        store,
        abort: () => stopping.abort(),
        run: (ms = LONG_MS) =>
          runRelay({
            store,
            destinations,
            deadline: Deadline.in(ms),
            signal: stopping.signal,
            telemetry,
            options: { ...relayDefaults, ...options },
          }),
      };
    },
    async states() {
      const rows = await db.sql({
        postgres: `SELECT state, count(*) AS count FROM ${db.tables.outbox} GROUP BY state`,
        sqlserver: `SELECT [State] AS [state], COUNT(*) AS [count] FROM ${db.tables.outbox} GROUP BY [State]`,
      });
      return Object.fromEntries(rows.map(({ state, count }) => [Number(state), Number(count)]));
    },
    async stop() {
      await gate.stop();
      await sqs.stop();
      client.destroy();
      await db.drop();
    },
  };
}
