import * as fc from 'fast-check';

/** The outbox's destinations: a standard queue and a FIFO queue. Both lead to the inbox and to the consumer. */
export const DESTINATIONS = ['events', 'orders.fifo'] as const;
export type Destination = (typeof DESTINATIONS)[number];

/** The handler functions, each with its message types. Each type calls a service of its own. */
export const HANDLERS = { orders: ['placed', 'paid'], mail: ['mailed'] } as const;
export const TYPES = Object.values(HANDLERS).flat();
/** The type that skips the inbox: an `sqsConsumer` takes it straight from its queues. */
export const CONSUMED = 'billed';
export type MessageType = (typeof TYPES)[number] | typeof CONSUMED;

/** The function that handles a type. */
export function handlerOf(type: string): 'orders' | 'mail' | 'consumer' {
  if (type === CONSUMED) return 'consumer';
  return type === 'mailed' ? 'mail' : 'orders';
}

/** The values that a seed chooses from. A failure shrinks towards the first, which a history leaves out. */
const CHOICES = {
  platform: ['lambda', 'hosts', 'both'],
  hosts: [1, 2],
  /** A host runs both handler functions, in one process. */
  sharedHost: [false, true],
  sweepSeconds: [60, 3600],
  /** Lambda ends an instance that has been idle for this long, and with it all that the instance remembers. */
  idleSeconds: [7200, 10],
  lambdaTimeoutSeconds: [30, 6],
  hostTimeoutSeconds: [60, 300],
  messageLeaseSeconds: [120, 4],
  bucketLeaseSeconds: [30, 10],
  relayParallelism: [16, 2],
  probeMaxSeconds: [60, 4],
  handlerParallelism: [4, 1],
  /** A handler function's `RELAYBOX_MAX_CONCURRENCY`, and the cap of its trigger. */
  maxConcurrency: ['unset', 2, 8],
  /** Above 0, the function `mail` is an `inboxBatchHandler` with this `batchSize`. */
  mailBatch: [0, 8, 50],
  maxRetries: [2, 0],
  onFailedKey: ['block', 'skip'],
  onLeaseLost: ['retry', 'retry', 'fail'],
  hasOnFailed: [false, true],
  /** Of the type `limited`. */
  rate: ['none', 'none', 'none', '14 a second', '5 in 20 s', '100 in 10 min'],
  limited: ['placed', 'mailed'],
  /** Whose messages a step sends, unless it names a tenant. `TENANTS` has the names. */
  tenants: ['none', 'none', 'one', 'a few or none', 'a few or none', 'many'],
  /** Of each type that is not batched. */
  maxPerTenant: ['unset', 'unset', 1, 2],
  /** The longest that a request or a reply is on its way. */
  databaseMs: [2, 20],
  brokerMs: [10, 200],
} as const;

export type Settings = { readonly [Name in keyof typeof CHOICES]: (typeof CHOICES)[Name][number] };

const mapChoices = <T>(map: (values: readonly unknown[]) => T) =>
  Object.fromEntries(Object.entries(CHOICES).map(([name, values]) => [name, map(values)]));

export const defaultSettings = mapChoices((values) => values[0]) as Settings;

export const anySettings = fc
  .record(mapChoices((values) => fc.constantFrom(...values)))
  .map((all) => Object.entries(all).filter(([name, value]) => value !== Reflect.get(defaultSettings, name)))
  .map((changed): Partial<Settings> => Object.fromEntries(changed));

/** How many invocations a queue starts at once, unless it is told otherwise. */
export const DEFAULT_CAP = 2;

export const capOf = ({ maxConcurrency }: Settings) =>
  maxConcurrency === 'unset' ? DEFAULT_CAP : maxConcurrency;

const RATES = {
  none: undefined,
  '14 a second': { max: 14, perSeconds: 1 },
  '5 in 20 s': { max: 5, perSeconds: 20 },
  '100 in 10 min': { max: 100, perSeconds: 600 },
};

/** One type has a rate. It either shares its function with a type that has none, or may be batched. */
export const rateOf = ({ rate, limited }: Settings, type: string) =>
  type === limited ? RATES[rate] : undefined;

export const maxPerTenantOf = (settings: Settings, type: string) =>
  settings.maxPerTenant === 'unset' || isBatched(settings, type) ? undefined : settings.maxPerTenant;

/** Chance picks one for each message, so the tenants also share keys. */
export const TENANTS = {
  none: [undefined],
  one: ['acme'],
  'a few or none': ['acme', 'bolt', 'cask', undefined],
  many: Array.from({ length: 12 }, (_, n) => `tenant ${n}`),
};

/** The same in every run. */
export const RETRY = { firstSeconds: 2, factor: 2, maxSeconds: 8 };
export const POLL_SECONDS = 5;
export const RELAY_TIMEOUT_SECONDS = 60;

/** The timeouts that a handler can run under. */
export function handlerTimeouts({ platform, lambdaTimeoutSeconds, hostTimeoutSeconds }: Settings): number[] {
  const [lambda, hosts] = [lambdaTimeoutSeconds, hostTimeoutSeconds];
  return { lambda: [lambda], hosts: [hosts], both: [lambda, hosts] }[platform];
}

export function isBatched({ mailBatch }: Settings, type: string): boolean {
  return mailBatch > 0 && type === 'mailed';
}
