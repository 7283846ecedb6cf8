import type {
  DeploymentFacts,
  EventSourceFacts,
  FunctionFacts,
  InboxFacts,
  QueueFacts,
  ScheduleFacts,
} from '../../../infra/checks/facts.ts';

/** A queue as the CDK makes it, with a dead-letter queue that keeps its messages for two weeks. */
export function queue(over: Partial<QueueFacts> = {}): QueueFacts {
  return {
    id: 'App/Incoming',
    fifo: false,
    visibilitySeconds: 360,
    retentionSeconds: 4 * 86_400,
    deadLetterQueue: deadLetterQueue(),
    encryption: 'sqs',
    keyAllowsEvents: undefined,
    fedByEventBridge: undefined,
    ...over,
  };
}

export function deadLetterQueue(
  over: Partial<Exclude<QueueFacts['deadLetterQueue'], 'none' | undefined>> = {},
) {
  return {
    id: 'App/IncomingDead',
    fifo: false,
    retentionSeconds: 14 * 86_400,
    maxReceiveCount: 481,
    ...over,
  };
}

export function fn(over: Partial<FunctionFacts> = {}): FunctionFacts {
  return {
    id: 'App/Relaybox/Ingest',
    role: 'ingest',
    timeoutSeconds: 60,
    reservedConcurrency: 'none',
    maxConcurrency: undefined,
    connections: 2,
    lease: { kind: 'none' },
    environmentBytes: {},
    asyncRetryAttempts: 0,
    asyncMaxEventAgeSeconds: 60,
    ...over,
  };
}

export const relay = fn({
  id: 'App/Relaybox/Relay',
  role: 'relay',
  lease: { kind: 'extended', seconds: 30 },
});

export const handler = fn({
  id: 'App/Relaybox/OrderPlaced',
  role: 'handler',
  timeoutSeconds: 30,
  connections: 5,
  lease: { kind: 'invocation', minimumSeconds: 120, marginSeconds: 10 },
});

export const consumer = fn({
  id: 'App/Relaybox/Emails',
  role: 'consumer',
  timeoutSeconds: 30,
  connections: 5,
});

export function source(over: Partial<EventSourceFacts> = {}): EventSourceFacts {
  return {
    function: 'App/Relaybox/Ingest',
    queue: queue(),
    batchingWindowSeconds: 0,
    maxConcurrency: 2,
    wake: false,
    reportsFailures: true,
    ...over,
  };
}

export const wakeSource = source({
  function: relay.id,
  wake: true,
  queue: queue({
    id: 'App/Relaybox/Wake',
    visibilitySeconds: 360,
    retentionSeconds: 1920,
    deadLetterQueue: 'none',
  }),
});

/** The event source of a queue consumer. */
export function consumed(over: Partial<EventSourceFacts> = {}): EventSourceFacts {
  return source({ function: consumer.id, queue: queue({ id: 'App/Emails' }), ...over });
}

export function sweep(over: Partial<ScheduleFacts> = {}): ScheduleFacts {
  return {
    id: 'App/Relaybox/Sweep',
    function: relay.id,
    intervalSeconds: 60,
    retryAttempts: 0,
    maxEventAgeSeconds: 60,
    ...over,
  };
}

export function inbox(over: Partial<InboxFacts> = {}): InboxFacts {
  return { source: 'payments', consumer: '', queue: queue(), retentionDays: 30, ...over };
}

const orders = queue({ id: 'App/Orders', fifo: true, deadLetterQueue: undefined });

/** A deployment that passes every check, unless `over` breaks one. */
export function healthy(over: Partial<DeploymentFacts> = {}): DeploymentFacts {
  return {
    functions: [relay, fn(), handler, consumer],
    eventSources: [wakeSource, source(), consumed()],
    schedules: [sweep()],
    inboxes: [inbox()],
    handlers: [{ function: handler.id, consumer: '', messageType: 'order.placed' }],
    consumers: [{ function: consumer.id, consumer: 'emails', source: 'orders' }],
    receiptRetentionDays: 30,
    stack: { id: 'App', resources: 100 },
    owner: { id: 'App/Relaybox', source: 'orders', serviceName: 'orders' },
    sharedLanes: [],
    serverNeighbours: [],
    deliveries: [
      {
        from: 'CloudWatch',
        to: 'App/Alarms',
        gate: 'policy',
        principal: 'cloudwatch.amazonaws.com',
        actions: ['sns:Publish'],
        allowed: true,
      },
    ],
    watchedQueues: [{ id: 'App/Incoming', otherAccount: false, deadLettersWatched: true }],
    destinations: [
      { name: 'orders', transport: 'sqs', fifo: true, keyed: true, queue: orders },
      { name: 'events', transport: 'eventbridge', fifo: false, keyed: false, busEncryption: 'aws' },
    ],
    database: {
      id: 'App/Database',
      maxConnections: 84,
      otherConnections: 0,
      pausesAfterSeconds: undefined,
      credentials: 'secret',
    },
    network: {
      kind: 'vpc',
      id: 'App/Vpc',
      route: 'none',
      elsewhere: [],
      endpoints: [
        { service: 'sqs', privateDns: true, admits: true, policyAllows: true },
        { service: 'events', privateDns: true, admits: true, policyAllows: true },
        { service: 'secretsmanager', privateDns: true, admits: true, policyAllows: true },
      ],
    },
    ...over,
  };
}
