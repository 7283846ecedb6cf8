/** The changes that the manual and the synth's findings advise, made to a stack that is already deployed. */
import { createHash } from 'node:crypto';
import {
  Duration,
  aws_ec2 as ec2,
  aws_iam as iam,
  aws_kms as kms,
  type Stack,
  aws_sns as sns,
} from 'aws-cdk-lib';
import { afterAll, describe, expect, test, vi } from 'vitest';
import type { InboxProps, RelayboxProps } from '../../../infra/index.ts';
import { localAws as env } from '../../../local/stand-ins/sqs.ts';
import { postgresAdmin } from '../../../shared/engines/postgres/admin.ts';
import { migrateFor } from '../../../shared/lambda/functions/migrate.ts';
import { closeConnections, sharedAdmin } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import type { Resources } from '../../releases/stacks.ts';
import {
  type Change,
  lost,
  propertiesOf,
  publishesVersion,
  synthesise,
} from '../../support/infra/changing-stack.ts';
import { master, startRdsLike } from '../../support/rds-like.ts';
import { serveSecrets } from '../../support/secrets-manager.ts';

const server = await startRdsLike();
afterAll(() => closeConnections().finally(server.stop));

const MIGRATE = 'RelayboxMigrationFunction';
const WORKERS = ['Relay', 'Maintain', 'Ingestpayments', 'Paid', 'Emails'].map(
  (id) => `Relaybox${id}Function`,
);

const synthesised = new Map<Change, Resources>();
function stackWith(change: Change): Resources {
  const resources = synthesised.get(change) ?? synthesise(change, server);
  synthesised.set(change, resources);
  return resources;
}

const set = (props: Partial<RelayboxProps>): Change => ({ props: () => props });
const inboxes = (...all: Partial<InboxProps>[]) =>
  set({ inboxes: all.map((each) => ({ source: 'payments', messageTypes: ['order.paid'], ...each })) });
const variablesOf = (stack: Resources, fn: string) => propertiesOf(stack, fn).Environment.Variables;
const policyOf = (stack: Resources, fn: string) =>
  JSON.stringify(propertiesOf(stack, `${propertiesOf(stack, fn).Role}DefaultPolicy`));

function oneKey(stack: Stack): Partial<RelayboxProps> {
  const key = new kms.Key(stack, 'Key');
  return { logEncryptionKey: key, logins: { encryptionKey: key } };
}

const defaults: Change = {};
const passwords = set({ logins: {} });
const tokens = set({ logins: { iam: true } });

const CHANGES: { name: string; from?: Change; to: Change; logsIn?: true }[] = [
  { name: 'an env', to: { stack: { env }, vpc: { maxAzs: 2 } } },
  { name: 'logins', to: passwords, logsIn: true },
  { name: 'IAM logins', to: tokens, logsIn: true },
  { name: 'IAM in place of passwords', from: passwords, to: tokens, logsIn: true },
  { name: 'a prefix for the logins', from: passwords, to: set({ logins: { prefix: 'live' } }), logsIn: true },
  { name: 'one key for logs and logins', from: passwords, to: { props: oneKey }, logsIn: true },
  { name: 'the plain format and keys', to: { topic: { format: 'plain', keyed: true, onFailedKey: 'skip' } } },
  {
    name: 'TLS',
    from: { database: () => ({ tls: false, ca: undefined as never }) },
    to: defaults,
    logsIn: true,
  },
  { name: 'tracing', to: set({ tracing: true }) },
  { name: 'sleep', to: set({ sleep: true }) },
  { name: 'a service name', to: set({ serviceName: 'shop' }) },
  {
    name: 'longer retention',
    to: set({ maintenance: { inboxRetention: Duration.days(60), receiptRetention: Duration.days(60) } }),
  },
  {
    name: 'a pager, a watched producer and a role for those on call',
    to: {
      props: (stack) => ({
        alarmTopic: new sns.Topic(stack, 'Alarms'),
        monitoring: { level: 'full', runbookUrl: 'https://example.com/runbook' },
      }),
      more({ relaybox, api }) {
        relaybox.monitoring?.addFunction({ name: 'Api', function: api });
        const assumedBy = new iam.AccountRootPrincipal();
        relaybox.maintain.function.grantInvoke(new iam.Role(api.stack, 'OnCall', { assumedBy }));
      },
    },
  },
  {
    name: 'connections, concurrency, memory and timeouts',
    to: {
      database: () => ({ maxConnections: 140, otherConnections: 10 }),
      handler: {
        maxConcurrency: 4,
        reservedConcurrentExecutions: 6,
        memorySize: 1024,
        timeout: Duration.minutes(1),
      },
      consumer: { batchSize: 5, timeout: Duration.minutes(1) },
    },
  },
  {
    name: "a pooler and the migration's own address",
    to: { database: () => ({ proxy: true, migrationHostname: 'direct.invalid' }) },
  },
  {
    name: "the database's security group and an endpoint",
    to: {
      database: (stack) => ({ securityGroups: [ec2.SecurityGroup.fromSecurityGroupId(stack, 'Db', 'sg-1')] }),
      more: ({ relaybox }) =>
        relaybox.network.vpc?.addInterfaceEndpoint('Sqs', {
          service: ec2.InterfaceVpcEndpointAwsService.SQS,
        }),
    },
  },
  {
    name: 'names for the consumers',
    to: {
      ...inboxes({ consumer: 'billing', id: 'Ingest-payments' }),
      handler: { consumer: 'billing' },
      consumer: { consumer: 'emails', source: 'shop' },
    },
  },
];

test.each(CHANGES)('$name: there and back', async ({ from = defaults, to, logsIn }) => {
  const [first, second] = [stackWith(from), stackWith(to)];
  expect(second).not.toEqual(first);
  if (logsIn) await migrate(first);
  for (const [before, after] of [
    [first, second],
    [second, first],
  ] as const) {
    expect(lost(before, after)).toEqual([]);
    const migrates = publishesVersion(before, after);
    // CloudFormation refuses a version of an unchanged function.
    if (migrates) expect(propertiesOf(after, MIGRATE)).not.toEqual(propertiesOf(before, MIGRATE));
    if (!logsIn) continue;
    if (migrates) await migrate(after);
    for (const fn of [...WORKERS, 'Api']) await logIn(after, fn);
  }
});

describe('the steps of docs/guides/change-a-running-stack.md', () => {
  const lostBy = (change: Change) => lost(stackWith(defaults), stackWith(change));

  test('an env without maxAzs replaces the subnets', () => {
    expect(lostBy({ stack: { env } })).toContain('VpcPrivateSubnet1Subnet');
  });

  test("a consumer's name without an id replaces the inbox's queue", () => {
    expect(lostBy(inboxes({ consumer: 'billing' }))).toContain('RelayboxIngestpaymentsQueue');
  });

  test("FIFO replaces an inbox's queue, but a second inbox keeps both, and outlasts the first", () => {
    const [both, fifo] = [inboxes({}, { fifo: true }), inboxes({ fifo: true })];
    expect(lostBy(fifo)).toContain('RelayboxIngestpaymentsQueue');
    expect(lostBy(both)).toEqual([]);
    expect(lost(stackWith(both), stackWith(fifo))).toEqual(lostBy(fifo));
  });

  test('with a grant on the old secret, a function logs in before it has its new variables', async () => {
    const bridged = stackWith({
      ...passwords,
      more: ({ relaybox, secret, api }) => relaybox.network.database.grantConnect(api, { secret }),
    });
    const old = variablesOf(stackWith(defaults), 'Api');
    await migrate(bridged);
    await logIn(bridged, 'Api', old);
    await logIn(bridged, 'Api');
    expect(policyOf(stackWith(passwords), 'Api')).not.toContain('"Master"');
  });
});

function secretOf(stack: Resources, name: string): typeof master {
  if (name === 'Master') return master;
  const { username } = JSON.parse(propertiesOf(stack, name).GenerateSecretString.SecretStringTemplate);
  return { username, password: createHash('sha256').update(username).digest('hex') };
}

/** Creates the stack's secrets, and runs its migrate function as the trigger does. */
async function migrate(stack: Resources): Promise<void> {
  await closeConnections();
  await serveSecrets((name) => secretOf(stack, name));
  const variables = variablesOf(stack, MIGRATE);
  vi.stubEnv('RELAYBOX_LOGINS', variables.RELAYBOX_LOGINS);
  await migrateFor(postgresAdmin)({ settings: readSettings(variables) })({});
}

/** Opens a new connection with a function's variables, and checks what IAM and RDS would check besides. */
async function logIn(stack: Resources, fn: string, variables = variablesOf(stack, fn)): Promise<void> {
  const { secretArn, iam: usesIam = false, user } = JSON.parse(variables.RELAYBOX_DATABASE);
  expect(policyOf(stack, fn)).toContain(usesIam ? `dbuser:db-1/${user}"` : `"${secretArn}"`);
  const name = user ?? secretOf(stack, secretArn).username;
  const { rows } = await server.admin.query("SELECT pg_has_role($1, 'rds_iam', 'USAGE') AS member", [name]);
  expect(rows, `RDS accepts only a token from a member of rds_iam: ${name}`).toEqual([{ member: usesIam }]);
  await closeConnections();
  await sharedAdmin(postgresAdmin, readSettings(variables), { max: 1 }).run(
    "SELECT 'relaybox.outbox_messages'::regclass",
  );
}
