import { fileURLToPath } from 'node:url';
import type { App, Channel } from './app.ts';
import type { EngineName } from './database/database.ts';
import type { FunctionSpec } from './processes/function-process.ts';
import { localAws, redrivePolicy } from './stand-ins/sqs.ts';

/** What the demo changes in the example. */
export interface ExampleOptions {
  readonly engine?: EngineName;
  readonly sweepMs?: number;
  /** Of the consumers' queues. */
  readonly visibilitySeconds?: number;
  /** Overrides by function name. */
  readonly functions?: Readonly<Record<string, Partial<FunctionSpec>>>;
}

/** The example runs from a clone's sources, also when this file runs from `dist`. */
const path = (file: string) => fileURLToPath(new URL(file, import.meta.resolve('relaybox/package.json')));

/** The SQL file with the example's own tables. */
export const exampleTables = (engine: EngineName) =>
  path(`examples/orders/${engine === 'postgres' ? 'tables' : 'tables.sqlserver'}.sql`);

/** The orders example, run straight from its sources. `sqsUrl` is the endpoint of the local SQS. */
export function exampleApp(sqsUrl: string, options: ExampleOptions = {}): App {
  const { sweepMs = 5_000, visibilitySeconds = 60 } = options;
  const consumers = ['invoicing', 'emails'];
  const sweep = (name: string, everyMs: number) => ({ everyMs, target: { kind: 'function', name } as const });
  return {
    functions: functions(sqsUrl, options),
    databases: [{ name: 'app', services: [], functions: [] }],
    migrations: ['migrate'],
    atDeploy: [],
    queues: [
      { name: 'relay-wake' },
      { name: 'invoice-wake' },
      ...consumers.flatMap((name) => withDeadLetters(name, visibilitySeconds)),
    ],
    topics: [],
    subscriptions: [],
    buses: ['orders'],
    rules: consumers.map((name) => ({
      bus: 'orders',
      name,
      pattern: { 'detail-type': ['order.placed'] },
      targets: [{ kind: 'queue', name }],
    })),
    schedules: [
      sweep('outbox-relay', sweepMs),
      sweep('invoice-on-order-placed', sweepMs),
      sweep('maintain', 60_000),
    ],
    pollers: [
      { queue: 'relay-wake', functionName: 'outbox-relay' },
      { queue: 'invoice-wake', functionName: 'invoice-on-order-placed' },
      { queue: 'invoicing', functionName: 'inbox-ingest' },
      { queue: 'emails', functionName: 'email-on-order-placed' },
    ],
    routes: [{ key: 'POST /orders', functionName: 'place-order' }],
    skipped: [],
  };
}

function withDeadLetters(name: string, visibilitySeconds: number): Channel[] {
  const RedrivePolicy = redrivePolicy(`${name}-dead`, 20);
  return [
    { name: `${name}-dead` },
    { name, attributes: { VisibilityTimeout: String(visibilitySeconds), RedrivePolicy } },
  ];
}

function functions(sqsUrl: string, options: ExampleOptions): FunctionSpec[] {
  const queueUrl = (name: string) => `${sqsUrl}/${localAws.account}/${name}`;
  const env = {
    NODE_OPTIONS: `--conditions=${options.engine ?? 'postgres'}`,
    RELAYBOX_SOURCE: 'orders-service',
    RELAYBOX_INBOX_SOURCE: 'orders-service',
    RELAYBOX_DESTINATIONS: JSON.stringify({ events: { type: 'eventbridge', bus: 'orders' } }),
    RELAYBOX_WAKE_QUEUE_URL: queueUrl('relay-wake'),
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({ 'order.placed': queueUrl('invoice-wake') }),
  };
  const ours = (name: string, role: FunctionSpec['role']) => ({
    name,
    role,
    entry: path(`functions/${name}/index.ts`),
    timeoutMs: 30_000,
  });
  const theirs = (name: string) => ({ name, entry: path(`examples/orders/${name}.ts`), timeoutMs: 10_000 });
  return [
    { ...ours('migrate', 'migrate'), timeoutMs: 60_000 },
    { ...ours('maintain', 'maintain'), cold: true },
    { ...ours('outbox-relay', 'relay'), concurrency: 2 },
    { ...ours('inbox-ingest', 'ingest'), timeoutMs: 10_000 },
    { ...theirs('place-order'), concurrency: 2 },
    { ...theirs('invoice-on-order-placed'), handles: [{ consumer: '', messageTypes: ['order.placed'] }] },
    theirs('email-on-order-placed'),
  ].map((spec) => {
    const change = options.functions?.[spec.name];
    return { ...spec, ...change, env: { ...env, ...change?.env } };
  });
}
