import * as v from 'valibot';
import { type Backoff, breakerBackoff, retryBackoff } from '../../core/backoff.ts';
import { defaults } from '../../core/defaults.ts';
import {
  defined,
  type Environment,
  fields,
  flag,
  fromText,
  named,
  oneOf,
  optional,
  readInput,
  text,
  typeList,
  whole,
} from '../../core/input.ts';
import { nearMiss } from '../../core/names.ts';
import { variableText } from '../../core/outside-text.ts';
import { planHintLevels, type TableOptions } from '../../core/tables.ts';
import { warnOnce } from '../../core/warn.ts';
import type { AfterSuccess, OnFailedKey } from '../../outbox/store/store.ts';
import { wakeQueueVariables } from '../../publish/inbox-wakers.ts';
import { type DatabaseSettings, databaseHost } from './database.ts';
import { type DestinationSettings, destination } from './destinations.ts';
import { backoffRules, common } from './options.ts';

/** Everything that Relaybox's functions take from their environment, checked and typed. */
export interface Settings {
  readonly database: DatabaseSettings;
  readonly tables: TableOptions;
  /** This service's name in the messages that it publishes. */
  readonly source: string | undefined;
  /** @internal With the source, it tells this deployment from others that use the same tables. */
  readonly serviceName?: string | undefined;
  /** @internal Other deployments serve this one's lanes on purpose. */
  readonly sharesTables?: boolean | undefined;
  /** Logical destination names. Empty if this function publishes nothing. */
  readonly destinations: Readonly<Record<string, DestinationSettings>>;
  /** Emulator endpoints. The clients need them explicitly, because an emulator's queue URLs may not resolve. */
  readonly endpoints: { readonly [Service in 'sqs' | 'sns' | 'eventBridge']?: string | undefined };
  /** The relay's wake queue. */
  readonly wakeQueueUrl: string | undefined;
  /** The handlers' wake queues, by message type. */
  readonly inboxWakeQueueUrls: Readonly<Record<string, string>>;
  /** The same in compact form: a URL prefix, and for each queue's suffix the digests of its types. */
  readonly inboxWakeQueues?:
    | { readonly prefix: string; readonly queues: Readonly<Record<string, string>> }
    | undefined;
  /** The consumer that this function stores or handles messages for. The empty string is the default consumer. */
  readonly consumer: string;
  /** The source that identifies what this inbox receives. */
  readonly inboxSource: string | undefined;
  /** The types that ingest and `sqsConsumer` accept. Undefined means all. */
  readonly inboxMessageTypes?: readonly string[] | undefined;
  readonly cloudEventIdentity?: 'source-and-id' | 'id' | undefined;
  readonly envelopeMark?: 'required' | 'optional' | undefined;
  readonly fifoGroup?: 'key' | 'ignore' | undefined;
  readonly relay: RelaySettings;
  /** A message's lease is the invocation's remaining time plus the margin, and at least the minimum. */
  readonly messageLease: { readonly minimumSeconds: number; readonly marginSeconds: number };
  /** The parallelism that the stack's connection budget counted. It is also the default. */
  readonly budgetedParallelism?: number | undefined;
  /** How long finished rows are kept. Receipts record what an `sqsConsumer` has handled. */
  readonly retention: {
    readonly outboxDays: number;
    readonly inboxDays: number;
    readonly receiptsDays: number;
    readonly failedDays?: number | undefined;
    readonly unreadableDays?: number | undefined;
  };
  /** The maintain function refuses operators' changes. */
  readonly readOnly?: boolean | undefined;
}

/** How the relay works. Durations in seconds. */
export interface RelaySettings {
  /** `scheduled` returns when nothing is due. `continuous` polls until the invocation ends. */
  readonly mode: 'scheduled' | 'continuous';
  readonly pollSeconds: number;
  /** The time between scheduled runs, if it is known. */
  readonly sweepSeconds?: number | undefined;
  /** Undefined lets the relay follow the broker's pace. */
  readonly batchSize: number | undefined;
  readonly parallelism: number;
  /** Lease of a bucket; each settle extends it. */
  readonly leaseSeconds: number;
  readonly afterSuccess: AfterSuccess;
  readonly onFailedKey: OnFailedKey;
  readonly retry: Backoff;
  readonly breaker: Backoff;
}

const integer = (from: number, to: number) => fromText(whole(from, to));
const days = integer(0, 36_500);

const backoffOver = (fallback: Backoff) =>
  v.pipe(
    fromText(fields(backoffRules)),
    v.transform((given) => ({ ...fallback, ...defined(given) })),
    v.forward(
      v.check(
        ({ firstSeconds, maxSeconds }) => maxSeconds >= firstSeconds,
        ({ input }) => `at least firstSeconds, which is ${input.firstSeconds}`,
      ),
      ['maxSeconds'],
    ),
  );

/** The variables that `readSettings` reads. docs/configuration.md explains each. */
export const variables = optional({
  RELAYBOX_DATABASE: fromText(databaseHost),
  RELAYBOX_DATABASE_URL: v.pipe(
    text(),
    v.url(
      'a URL like postgres://user:password@host:5432/database, without quotes, and with special characters percent-encoded',
    ),
  ),
  RELAYBOX_SCHEMA: text(),
  RELAYBOX_OUTBOX_TABLE: text(),
  RELAYBOX_INBOX_TABLE: text(),
  RELAYBOX_PLAN_HINTS: oneOf(...planHintLevels),
  RELAYBOX_SOURCE: text(),
  POWERTOOLS_SERVICE_NAME: v.string(),
  RELAYBOX_SERVICE_NAME: v.string(),
  RELAYBOX_SHARED_TABLES: oneOf('accepted'),
  RELAYBOX_DESTINATIONS: fromText(named(destination)),
  AWS_ENDPOINT_URL_SQS: text(),
  AWS_ENDPOINT_URL_SNS: text(),
  AWS_ENDPOINT_URL_EVENTBRIDGE: text(),
  RELAYBOX_WAKE_QUEUE_URL: text(),
  ...wakeQueueVariables,
  RELAYBOX_MONITORING: oneOf('essential', 'full'),
  RELAYBOX_CONSUMER: text(),
  RELAYBOX_INBOX_SOURCE: text(),
  RELAYBOX_INBOX_MESSAGE_TYPES: v.pipe(typeList, common.messageTypes),
  RELAYBOX_CLOUDEVENT_IDENTITY: common.cloudEventIdentity,
  RELAYBOX_ENVELOPE_MARK: common.envelopeMark,
  RELAYBOX_FIFO_GROUP: common.fifoGroup,
  RELAYBOX_MODE: oneOf('scheduled', 'continuous'),
  RELAYBOX_POLL_SECONDS: integer(1, 900),
  RELAYBOX_SWEEP_SECONDS: integer(1, 31_536_000),
  RELAYBOX_BATCH_SIZE: fromText(common.batchSize),
  RELAYBOX_PARALLELISM: fromText(common.parallelism),
  RELAYBOX_LEASE_SECONDS: integer(1, 43_200),
  RELAYBOX_AFTER_SUCCESS: oneOf('keep', 'delete', 'archive'),
  RELAYBOX_ON_FAILED_KEY: common.onFailedKey,
  RELAYBOX_RETRY: backoffOver(retryBackoff),
  RELAYBOX_BREAKER: backoffOver(breakerBackoff),
  RELAYBOX_MESSAGE_LEASE_SECONDS: integer(1, 43_200),
  RELAYBOX_LEASE_MARGIN_SECONDS: integer(1, 900),
  RELAYBOX_HANDLER_PARALLELISM: integer(1, 100),
  RELAYBOX_OUTBOX_RETENTION_DAYS: days,
  RELAYBOX_INBOX_RETENTION_DAYS: days,
  RELAYBOX_RECEIPT_RETENTION_DAYS: days,
  RELAYBOX_FAILED_RETENTION_DAYS: integer(1, 3650),
  RELAYBOX_UNREADABLE_RETENTION_DAYS: integer(1, 3650),
  RELAYBOX_READ_ONLY: fromText(flag),
});

/**
 * Reads the environment. An empty variable counts as not set.
 * @throws {ConfigurationError} with every variable at fault, and without their values
 */
export function readSettings(environment: Environment = process.env, { ownStore = false } = {}): Settings {
  const env = readVariables(environment, ownStore);
  return {
    database: env.RELAYBOX_DATABASE ?? { url: env.RELAYBOX_DATABASE_URL ?? '' },
    tables: defined({
      schema: env.RELAYBOX_SCHEMA,
      outboxTable: env.RELAYBOX_OUTBOX_TABLE,
      inboxTable: env.RELAYBOX_INBOX_TABLE,
      planHints: env.RELAYBOX_PLAN_HINTS,
    }),
    source: env.RELAYBOX_SOURCE,
    serviceName: env.RELAYBOX_SERVICE_NAME ?? env.POWERTOOLS_SERVICE_NAME,
    sharesTables: env.RELAYBOX_SHARED_TABLES === 'accepted',
    destinations: env.RELAYBOX_DESTINATIONS ?? {},
    endpoints: {
      sqs: env.AWS_ENDPOINT_URL_SQS,
      sns: env.AWS_ENDPOINT_URL_SNS,
      eventBridge: env.AWS_ENDPOINT_URL_EVENTBRIDGE,
    },
    wakeQueueUrl: env.RELAYBOX_WAKE_QUEUE_URL,
    inboxWakeQueueUrls: env.RELAYBOX_INBOX_WAKE_QUEUE_URLS ?? {},
    inboxWakeQueues: env.RELAYBOX_INBOX_WAKE_QUEUES,
    consumer: env.RELAYBOX_CONSUMER ?? '',
    inboxSource: env.RELAYBOX_INBOX_SOURCE,
    inboxMessageTypes: env.RELAYBOX_INBOX_MESSAGE_TYPES,
    cloudEventIdentity: env.RELAYBOX_CLOUDEVENT_IDENTITY,
    envelopeMark: env.RELAYBOX_ENVELOPE_MARK,
    fifoGroup: env.RELAYBOX_FIFO_GROUP,
    relay: {
      mode: env.RELAYBOX_MODE ?? 'scheduled',
      pollSeconds: env.RELAYBOX_POLL_SECONDS ?? defaults.pollSeconds,
      sweepSeconds: env.RELAYBOX_SWEEP_SECONDS,
      batchSize: env.RELAYBOX_BATCH_SIZE,
      parallelism: env.RELAYBOX_PARALLELISM ?? defaults.relayParallelism,
      leaseSeconds: env.RELAYBOX_LEASE_SECONDS ?? defaults.bucketLeaseSeconds,
      afterSuccess: env.RELAYBOX_AFTER_SUCCESS ?? 'keep',
      onFailedKey: env.RELAYBOX_ON_FAILED_KEY ?? 'block',
      retry: env.RELAYBOX_RETRY ?? retryBackoff,
      breaker: env.RELAYBOX_BREAKER ?? breakerBackoff,
    },
    budgetedParallelism: env.RELAYBOX_HANDLER_PARALLELISM,
    messageLease: {
      minimumSeconds: env.RELAYBOX_MESSAGE_LEASE_SECONDS ?? defaults.messageLeaseSeconds,
      marginSeconds: env.RELAYBOX_LEASE_MARGIN_SECONDS ?? defaults.leaseMarginSeconds,
    },
    retention: {
      outboxDays: env.RELAYBOX_OUTBOX_RETENTION_DAYS ?? defaults.outboxRetentionDays,
      inboxDays: env.RELAYBOX_INBOX_RETENTION_DAYS ?? defaults.inboxRetentionDays,
      receiptsDays: env.RELAYBOX_RECEIPT_RETENTION_DAYS ?? defaults.inboxRetentionDays,
      failedDays: env.RELAYBOX_FAILED_RETENTION_DAYS,
      unreadableDays: env.RELAYBOX_UNREADABLE_RETENTION_DAYS,
    },
    readOnly: env.RELAYBOX_READ_ONLY,
  };
}

function readVariables(environment: Environment, ownStore: boolean) {
  const set = Object.entries(environment)
    .map(([name, value = '']) => [name, name in variables ? variableText(name, value) : value] as const)
    .filter(([, value]) => value);
  // Other programs share the environment, so even a near miss of one of our names may be meant.
  for (const [name] of set.filter(([name]) => name.startsWith('RELAYBOX_') && !(name in variables))) {
    const near = nearMiss(name, Object.keys(variables));
    if (near) warnOnce(`Relaybox ignores the variable ${name}. Did you mean ${near}?`);
  }
  const ungranted = environment['RELAYBOX_LOCAL_UNGRANTED'];
  if (ungranted && !ownStore)
    warnOnce(`Your stack gives ${ungranted} no database, so it will fail on AWS. Call grantProduce for it.`);
  const given = Object.fromEntries(set.filter(([name]) => name in variables));
  const database =
    'RELAYBOX_DATABASE_URL' in given
      ? v.optional(v.never('omitted when RELAYBOX_DATABASE_URL is set'))
      : v.nonOptional(
          variables.RELAYBOX_DATABASE,
          'set (in a CDK stack, call grantProduce for this function; for local development, set RELAYBOX_DATABASE_URL instead)',
        );
  const schema = fields({
    ...variables,
    RELAYBOX_DATABASE: ownStore ? variables.RELAYBOX_DATABASE : database,
  });
  return readInput('environment', schema, { RELAYBOX_DATABASE: undefined, ...given }, { secret: true });
}
