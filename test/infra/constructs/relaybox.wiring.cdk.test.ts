import {
  Duration,
  aws_ec2 as ec2,
  Fn,
  aws_kms as kms,
  aws_lambda as lambda,
  Stack,
  aws_secretsmanager as secrets,
  aws_sns as sns,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { Match, Template } from 'aws-cdk-lib/assertions';
import { describe, expect, onTestFinished, test } from 'vitest';
import { flatten } from '../../../infra/facts/template.ts';
import { Database, Destination, Engine, Relaybox } from '../../../infra/index.ts';
import { readSettings, variables } from '../../../shared/lambda/settings/environment.ts';
import { inboxWakers } from '../../../shared/publish/inbox-wakers.ts';
import { replaceWaker } from '../../../shared/publish/wake.ts';
import { alarmTopicIn } from '../../support/infra/alarm-topic.ts';
import { databaseIn, env, newStack } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { statementsByRole } from '../../support/infra/secured-app.ts';
import { theApp } from '../../support/infra/the-app.ts';

/** The variables of the function with this logical id prefix. References become their names. */
function variablesOf(template: Template, prefix: string): Record<string, string> {
  const [, fn] =
    Object.entries(template.findResources('AWS::Lambda::Function')).find(([id]) => id.startsWith(prefix)) ??
    [];
  const name = (reference: string) => (reference.endsWith('Port') ? '5432' : reference.replaceAll(/\W/g, ''));
  return Object.fromEntries(
    Object.entries(fn?.['Properties'].Environment.Variables).map(([key, value]) => [
      key,
      flatten(value, name),
    ]),
  );
}

const policyOf = (template: Template, prefix: string) =>
  JSON.stringify([...statementsByRole(template)].find(([id]) => id.startsWith(prefix)));

describe('a stack that uses most options', () => {
  const stack = newStack();
  const byToken = (id: string) => sqs.Queue.fromQueueArn(stack, id, Fn.importValue(id));
  const week = Duration.days(7);
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'orders',
    database: databaseIn(stack),
    logins: { prefix: 'shop', tables: ['invoices'] },
    planHints: 'index',
    logEncryptionKey: new kms.Key(stack, 'LogKey') as kms.IKey,
    destinations: {
      topic: Destination.topic(new sns.Topic(stack, 'Topic', { fifo: true }), { format: 'relaybox' }),
      declared: Destination.queue(byToken('Declared'), { queueFacts: { fifo: true } }),
      undeclared: Destination.queue(byToken('Undeclared')),
    },
    inboxes: [
      {
        source: 'a',
        messageTypes: ['one', 'two', 'three'],
        cloudEventIdentity: 'id',
        envelopeMark: 'optional',
        fifoGroup: 'ignore',
      },
    ],
    maintenance: { failedRetention: week, unreadableRetention: week, readOnly: true },
  });
  relaybox.addHandler('Both', {
    messageTypes: ['one', 'two'],
    code,
    timeout: Duration.seconds(5),
    parallelism: 7,
  });
  relaybox.addHandler('Own', {
    messageType: 'three',
    code,
    wakeQueue: new sqs.Queue(stack, 'Wakes', { visibilityTimeout: Duration.minutes(3) }),
  });
  const template = Template.fromStack(stack);
  const of = (name: string) => variablesOf(template, `Relaybox${name}`);

  test.each(['Relay', 'Ingest', 'Maintain', 'Migration', 'Both'])(
    '%s gets only variables that the runtime reads',
    (name) => {
      const ofMigration = [
        'RELAYBOX_LOGINS',
        'RELAYBOX_AT_DEPLOY',
        'RELAYBOX_FORMER_SCHEMA',
        'RELAYBOX_UNORDERED',
      ];
      const known = [...Object.keys(variables), 'RELAYBOX_DESTINATION_LIMITS', ...ofMigration];
      expect(
        Object.keys(of(name)).filter((key) => key.startsWith('RELAYBOX_') && !known.includes(key)),
      ).toEqual([]);
      expect(() => readSettings(of(name))).not.toThrow();
    },
  );

  test('the relay may publish to a topic, and is never told a guess about FIFO', () => {
    const { topic, declared, undeclared } = JSON.parse(of('Relay')['RELAYBOX_DESTINATIONS'] ?? '');
    expect(topic).toEqual({ type: 'sns', topicArn: expect.stringMatching(/^Topic/), fifo: true });
    expect([declared.fifo, undeclared.fifo]).toEqual([true, undefined]);
    expect(policyOf(template, 'RelayboxRelay')).toContain('sns:Publish');
  });

  test.each(['Relay', 'Ingest', 'Maintain', 'Migration', 'Both'])(
    '%s is told the level of plan hints',
    (name) => {
      expect(readSettings(of(name)).tables.planHints).toBe('index');
    },
  );

  test('ingest is told how to read records', () => {
    expect(readSettings(of('Ingest'))).toMatchObject({
      cloudEventIdentity: 'id',
      envelopeMark: 'optional',
      fifoGroup: 'ignore',
    });
  });

  test('ingest finds the wake queue of each type', () => {
    const queues = template.findResources('AWS::SQS::Queue');
    const [name] = Object.values(queues).flatMap((queue) => queue['Properties'].QueueName ?? []);
    function standIn(url: string) {
      const waker = { wake: async () => undefined };
      replaceWaker(url, waker);
      onTestFinished(() => replaceWaker(url, undefined));
      return waker;
    }
    const shared = standIn(`https://sqs.eu-west-1.AWSURLSuffix/${env.account}/${name}`);
    const own = Object.keys(queues).find((id) => id.startsWith('Wakes')) ?? '';
    const third = standIn(own);
    const wakers = inboxWakers(readSettings(of('Ingest')));
    for (const type of ['one', 'two']) expect(wakers.get(type)).toBe(shared);
    expect(wakers.get('three')).toBe(third);
    expect(wakers.get('constructor')).toBeUndefined();
    for (const granted of [own, `${name.slice(0, -8)}*`])
      expect(policyOf(template, 'RelayboxIngest')).toContain(granted);
  });

  test("a handler's lease follows its timeout, and it knows its budgeted parallelism", () => {
    expect(readSettings(of('Both'))).toMatchObject({
      messageLease: { minimumSeconds: 15 },
      budgetedParallelism: 7,
    });
  });

  test('each kind of function reads only its own login, and the migration creates them all', () => {
    const kinds = { Ingest: 'ingest', Relay: 'relay', Maintain: 'maintain', Both: 'handler' };
    expect(JSON.parse(of('Migration')['RELAYBOX_LOGINS'] ?? '')).toEqual(
      Object.entries(kinds).map(([name, kind]) => ({
        for: [kind],
        secretArn: JSON.parse(of(name)['RELAYBOX_DATABASE'] ?? '').secretArn,
        ...(kind === 'handler' && { tables: ['invoices'] }),
      })),
    );
    for (const [name, kind] of Object.entries(kinds)) {
      expect(policyOf(template, `Relaybox${name}`).match(/Logins[a-z]+|secret:db/g)).toEqual([
        `Logins${kind}`,
      ]);
      expect(policyOf(template, 'RelayboxMigration')).toContain(`Logins${kind}`);
    }
  });

  test('queues that hold messages outlive the stack', () => {
    expect(Object.keys(template.findResources('AWS::SQS::Queue', { DeletionPolicy: 'Retain' }))).toHaveLength(
      2,
    );
  });

  test('log groups use the given key, which admits CloudWatch Logs', () => {
    template.allResourcesProperties('AWS::Logs::LogGroup', { KmsKeyId: Match.anyValue() });
    expect(JSON.stringify(template.findResources('AWS::KMS::Key'))).toContain('logs.eu-west-1.amazonaws.com');
  });
});

describe('the ready app with IAM logins', () => {
  const template = Template.fromStack(theApp({ 'relaybox:logins': 'iam' }));

  test('has no passwords but the master', () => {
    template.resourceCountIs('AWS::SecretsManager::Secret', 0);
    const { user, iam } = JSON.parse(variablesOf(template, 'RelayboxRelay')['RELAYBOX_DATABASE'] ?? '');
    expect(JSON.parse(variablesOf(template, 'RelayboxMigration')['RELAYBOX_LOGINS'] ?? '')).toContainEqual({
      for: ['relay'],
      user,
      iam,
    });
    expect(policyOf(template, 'RelayboxRelay')).toMatch(new RegExp(`rds-db:connect.*/${user}`));
    expect(policyOf(template, 'RelayboxRelay')).not.toContain('secretsmanager');
  });

  test('lets CloudWatch publish to its alarm topic', () => {
    const allow = Match.objectLike({
      Effect: 'Allow',
      Action: 'sns:Publish',
      Principal: { Service: 'cloudwatch.amazonaws.com' },
    });
    template.hasResourceProperties('AWS::SNS::TopicPolicy', {
      PolicyDocument: { Statement: Match.arrayWith([allow]) },
    });
  });
});

test('SQL Server refuses IAM without a proxy', () => {
  expect(() => databaseIn(newStack(), { engine: Engine.SQLSERVER, iamUser: 'app' })).toThrow(
    'only through an RDS Proxy',
  );
});

test.each(['essential', 'full'] as const)(
  'functions and secrets in other stacks make no cycle: %s',
  (monitoring) => {
    const stack = newStack();
    const [data, functions] = [
      new Stack(stack.node.root, 'Data', { env }),
      new Stack(stack.node.root, 'Functions', { env }),
    ];
    const vpc = new ec2.Vpc(data, 'Vpc', { maxAzs: 1 }) as ec2.IVpc;
    const secret = new secrets.Secret(data, 'Secret', {
      encryptionKey: new kms.Key(data, 'Key') as kms.IKey,
    }) as secrets.ISecret;
    const securityGroups = [new ec2.SecurityGroup(data, 'Group', { vpc })];
    const fn = (id: string) =>
      new lambda.Function(functions, id, {
        code,
        vpc,
        handler: 'index.handler',
        runtime: lambda.Runtime.NODEJS_24_X,
      });
    const relaybox = new Relaybox(stack, 'Relaybox', {
      source: 'orders',
      monitoring,
      alarmTopic: alarmTopicIn(data, { enforceSSL: true }),
      database: Database.fromSecret(secret, {
        databaseName: 'app',
        hostname: 'db',
        vpc,
        securityGroups,
        maxConnections: 500,
      }),
      inboxes: [{ source: 'a', messageTypes: ['a'], ingest: { function: fn('Ingest') } }],
    });
    relaybox.addHandler('H', { messageType: 'a', function: fn('Handler') });
    relaybox.addConsumer('C', { source: 'a', function: fn('Consumer') });
    relaybox.grantProduce(fn('Producer'), { maxConcurrency: 1, connections: 1 });

    const template = Template.fromStack(functions);
    template.resourceCountIs('AWS::Scheduler::Schedule', 2);
    expect(JSON.stringify(template.findResources('AWS::CloudWatch::Alarm'))).toContain('NotStoredIngest');
    expect(policyOf(template, 'Handler')).toContain('kms:Decrypt');
    expect(relaybox.node.metadata.filter(({ type }) => type === 'aws:cdk:warning')).toEqual([]);
  },
);
