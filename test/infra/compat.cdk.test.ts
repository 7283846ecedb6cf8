/** Stacks as they were written for 0.1.0. */
import {
  App,
  aws_cloudwatch as cloudwatch,
  Duration,
  aws_ec2 as ec2,
  aws_iam as iam,
  aws_lambda as lambda,
  aws_logs as logs,
  Stack,
  aws_secretsmanager as secrets,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { Annotations, Match, Template } from 'aws-cdk-lib/assertions';
import { SqsEventSource } from 'aws-cdk-lib/aws-lambda-event-sources';
import type { Construct } from 'constructs';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import * as cdk from '../../infra/index.ts';
import { inline as code } from '../support/infra/inline.ts';

function world() {
  const stack = new Stack(new App(), 'App');
  const [secret, migrationSecret] = ['user', 'owner'].map((name) =>
    secrets.Secret.fromSecretCompleteArn(
      stack,
      name,
      `arn:aws:secretsmanager:eu-west-1:123456789012:secret:${name}-AbCdEf`,
    ),
  );
  const database = cdk.Database.fromSecret(secret, { hostname: 'db', databaseName: 'app', migrationSecret });
  return { stack, database, props: { source: 'shop', database, inboxes: [{ source: 'payments' }] } };
}

function propertiesOf(construct: Construct) {
  const stack = Stack.of(construct);
  const id = stack.getLogicalId(construct.node.defaultChild);
  return Template.fromStack(stack).toJSON().Resources[id].Properties;
}
const variablesOf = (fn: Construct) => propertiesOf(fn).Environment.Variables;

/** Replaces a protected method for one test, as a subclass would. */
function override(type: { prototype: object }, name: string, method: (original: () => Construct) => unknown) {
  const original = type.prototype[name];
  const spy = vi.spyOn(type.prototype, name).mockImplementation(function (...args) {
    return method(() => original.apply(this, args));
  });
  onTestFinished(() => spy.mockRestore());
}

const commonOf = (network: cdk.Network, database: cdk.Database) => ({
  network,
  environment: { RELAYBOX_DATABASE: JSON.stringify(database.settings('functions')), OWN: 'yes' },
  logRetention: logs.RetentionDays.ONE_WEEK,
  tracing: lambda.Tracing.DISABLED,
});

describe('hooks', () => {
  test('every part deploys the function that its createFunction returns', () => {
    for (const type of [cdk.Relay, cdk.Maintain, cdk.Migration, cdk.Ingest, cdk.Handler, cdk.Consumer])
      override(type, 'createFunction', (original) => original().addEnvironment('HOOK', type.name));
    const { stack, props } = world();
    const relaybox = new cdk.Relaybox(stack, 'Relaybox', props);
    const { relay, maintain, migration, ingests } = relaybox;
    const own = [relaybox.addHandler('H', { messageType: 'h', code }), relaybox.addConsumer('C', { code })];
    const hooks = [relay, maintain, migration, ...ingests, ...own].map(
      (part) => variablesOf(part.function).HOOK,
    );
    expect(hooks).toEqual(['Relay', 'Maintain', 'Migration', 'Ingest', 'Handler', 'Consumer']);
  });

  test('the trigger and the schedules are those that their hooks return', () => {
    const made: Construct[] = [];
    override(cdk.Migration, 'createTrigger', (original) => made.at(made.push(original()) - 1));
    override(cdk.Sweep, 'createSchedule', (original) => made.at(made.push(original()) - 1));
    const { stack, props } = world();
    const { migration, relay } = new cdk.Relaybox(stack, 'Relaybox', props);
    expect(made[0]).toBe(migration.trigger);
    expect(made[1]).toBe(relay.sweep.schedule);
  });

  test('a subclass builds its parts from hand-made props, and they are wired like the others', () => {
    const { stack, database, props } = world();
    const { engine } = database;
    class OwnRelay extends cdk.Relay {
      protected override createFunction(given) {
        const fn = super.createFunction({ ...given, memorySize: 2048 });
        return fn.addEnvironment('RELAYBOX_BATCH_SIZE', '7');
      }
    }
    class OwnIngest extends cdk.Ingest {
      protected override createQueue() {
        const queue = super.createQueue();
        queue.node.defaultChild.queueName = `${this.source}-${this.batchingWindow.toSeconds()}`;
        return queue;
      }
    }
    class Own extends cdk.Relaybox {
      protected override createRelay() {
        const common = commonOf(this.network, database);
        const destinationSettings = '{"own":{}}';
        return new OwnRelay(this, 'Relay', {
          common,
          engine,
          destinations: {},
          destinationSettings,
          batchSize: 5,
        });
      }
      protected override createMigration() {
        const common = commonOf(this.network, database);
        const databaseSettings = '{"own":true}';
        return new cdk.Migration(this, 'Migration', { common, engine, database, databaseSettings });
      }
      protected override createIngest(id, inbox) {
        const common = commonOf(this.network, database);
        return new OwnIngest(this, id, { common, engine, inbox, inboxWakeQueueUrls: '{}' });
      }
      protected override createHandler(id, given) {
        return new cdk.Handler(this, id, { ...given, common: commonOf(this.network, database) });
      }
    }
    const relaybox = new Own(stack, 'Relaybox', props);
    const handler = relaybox.addHandler('Paid', { messageType: 'paid', code });
    const [ingest] = relaybox.ingests;

    const relay = propertiesOf(relaybox.relay.function);
    expect([relay.MemorySize, relay.TracingConfig]).toEqual([2048, undefined]);
    expect(relay.Environment.Variables).toMatchObject({
      OWN: 'yes',
      RELAYBOX_BATCH_SIZE: '7',
      RELAYBOX_DESTINATIONS: '{"own":{}}',
      RELAYBOX_MONITORING: 'essential',
    });
    expect(variablesOf(relaybox.migration.function).RELAYBOX_DATABASE).toBe('{"own":true}');
    expect(propertiesOf(ingest.queue).QueueName).toBe('payments-0');
    const suffix = propertiesOf(handler.wakeQueue.queue).QueueName.slice(-8);
    expect(JSON.stringify(variablesOf(ingest.function).RELAYBOX_INBOX_WAKE_QUEUES)).toContain(suffix);
  });
});

describe('parts without a Relaybox', () => {
  test('a maintain function runs on a network of its own', () => {
    const { stack, database } = world();
    const common = commonOf(new cdk.Network(stack, 'Network', { database }), database);
    const maintain = new cdk.Maintain(stack, 'Maintain', { common, engine: database.engine });
    expect(variablesOf(maintain.function)).toMatchObject(common.environment);
    Template.fromStack(stack).hasResourceProperties('AWS::Logs::LogGroup', { RetentionInDays: 7 });
  });

  test('a wake queue takes a queue and a concurrency, and a sweep takes an imported function', () => {
    const { stack } = world();
    const queue = new sqs.Queue(stack, 'Own');
    const fn = lambda.Function.fromFunctionName(stack, 'Fn', 'fn');
    new cdk.WakeQueue(stack, 'Wake', { functionTimeout: Duration.seconds(5), queue }).wakes(fn, 9);
    new cdk.Sweep(stack, 'Sweep', { function: fn, interval: Duration.minutes(1), description: 'Sweeps' });
    const template = Template.fromStack(stack);
    template.resourceCountIs('AWS::SQS::Queue', 1);
    template.resourceCountIs('AWS::Lambda::EventInvokeConfig', 0);
    template.hasResourceProperties('AWS::Lambda::EventSourceMapping', {
      ScalingConfig: { MaximumConcurrency: 9 },
    });
  });

  test('monitoring watches the parts that it lists or is given later', () => {
    const { stack } = world();
    const part = (name: string) => ({ name, function: lambda.Function.fromFunctionName(stack, name, name) });
    const queue = (name: string) =>
      sqs.Queue.fromQueueArn(stack, name, `arn:aws:sqs:${stack.region}:${stack.account}:${name}`);
    const every = Duration.minutes(1);
    const monitoring = new cdk.Monitoring(stack, 'Monitoring', {
      service: 'shop',
      namespace: 'Own',
      relay: { ...part('relay'), every },
      maintain: { ...part('maintain'), every },
      destinations: [{ name: 'orders' }],
      ingests: [{ ...part('ingest1'), source: 'a', queue: queue('queue1') }],
      handlers: [{ ...part('handler1'), messageType: 'a' }],
      deadLetterQueues: [{ name: 'dead', queue: queue('dead') }],
      database: {
        connections: new cloudwatch.Metric({ namespace: 'Db', metricName: 'Used' }),
        maxConnections: 100,
      },
    });
    monitoring.addIngest({ ...part('ingest2'), source: 'b', queue: queue('queue2') });
    monitoring.addHandler({ ...part('handler2'), messageType: 'b' });
    const alarms = JSON.stringify(Template.fromStack(stack).findResources('AWS::CloudWatch::Alarm'));
    for (const name of ['ingest1', 'ingest2', 'queue1', 'queue2', 'handler1', 'handler2', 'dead', 'Used'])
      expect(alarms).toMatch(new RegExp(`[":]${name}"`));
    expect(alarms).toContain('SCHEMA(\\"Own\\", service, lane)');
  });
});

test('members answer what the stack deploys', () => {
  const { stack, props } = world();
  const relaybox = new cdk.Relaybox(stack, 'Relaybox', {
    ...props,
    vpc: new ec2.Vpc(stack, 'Vpc'),
    relay: { lease: Duration.seconds(45), maxConcurrency: 3 },
    maintenance: { inboxRetention: Duration.days(40) },
  });
  const { relay, maintain, migration, network } = relaybox;
  const handler = relaybox.addHandler('Paid', { messageType: 'paid', code });
  const consumer = relaybox.addConsumer('Emails', { code, maxBatchingWindow: Duration.seconds(5) });
  expect([relay.leaseSeconds, relay.maxConcurrency]).toEqual([45, 3]);
  expect([relay, maintain, migration].map(({ timeout }) => timeout.toSeconds())).toEqual([60, 60, 300]);
  expect([relay.sweep.retryAttempts, relay.sweep.maxEventAge.toSeconds()]).toEqual([0, 60]);
  expect([maintain.inboxRetentionDays, maintain.receiptRetentionDays]).toEqual([40, 30]);
  expect(network.vpcSubnets).toEqual({ subnetType: ec2.SubnetType.PRIVATE_WITH_EGRESS });
  expect([handler.messageType, handler.maxConcurrency]).toEqual(['paid', 2]);
  expect([consumer.batchingWindow.toSeconds(), consumer.maxConcurrency]).toEqual([5, 2]);
  expect(consumer.facts).toMatchObject({
    visibilitySeconds: 185,
    encryption: 'sqs',
    deadLetterQueue: { maxReceiveCount: 5, retentionSeconds: 14 * 86_400 },
  });
  expect(`${handler.lease.minimumSeconds}`).toBe(
    variablesOf(handler.function).RELAYBOX_MESSAGE_LEASE_SECONDS,
  );
});

test('a database takes its logins by name, and grants to any principal', () => {
  const { stack, database } = world();
  expect(database.credentials).toBe('secret');
  expect(database.permissionToConnect).toMatch(/^secretsmanager:GetSecretValue on .*:user-/);
  expect(database.settings('migration').secretArn).toContain(':owner-');
  database.grantConnect(new iam.User(stack, 'Operator'), 'migration');
  expect(JSON.stringify(Template.fromStack(stack).findResources('AWS::IAM::Policy'))).toContain(':owner-');
});

test('a destination has its former members, and a subclass needs no others', () => {
  const { stack, props } = world();
  const queue = new sqs.Queue(stack, 'Orders');
  expect(cdk.Destination.queue(queue).queue).toBe(queue);
  class ByUrl extends cdk.Destination {
    settings = () => ({ type: 'sqs', url: 'https://queue', onFailedKey: this.onFailedKey });
    limits = () => ({ type: 'sqs' });
    grantSend() {}
  }
  class WithQueue extends ByUrl {
    override readonly queue = queue;
  }
  const destinations = { url: new ByUrl({ onFailedKey: 'skip' }), own: new WithQueue({ keyed: true }) };
  const { relay } = new cdk.Relaybox(stack, 'Relaybox', { ...props, destinations });
  expect(JSON.parse(variablesOf(relay.function).RELAYBOX_DESTINATIONS).url.onFailedKey).toBe('skip');
  Annotations.fromStack(stack).hasWarning('*', Match.stringLikeRegexp('WARNING order · destination own'));
});

test('an accepted finding matches by its former subject', () => {
  const { stack, props } = world();
  const subject = 'App/Extra before App/Relaybox/Relay/Function';
  const acceptedFindings = [{ check: 'handlers', subject, reason: 'Wakes from elsewhere' }];
  const relaybox = new cdk.Relaybox(stack, 'Relaybox', { ...props, acceptedFindings });
  const queue = new sqs.Queue(stack, 'Extra', { visibilityTimeout: Duration.minutes(6) });
  relaybox.relay.function.addEventSource(new SqsEventSource(queue, { reportBatchItemFailures: true }));
  expect(relaybox.node.validate()).toEqual([]);
});

test('code wins over an entry, with a warning', () => {
  const { stack, props } = world();
  const relaybox = new cdk.Relaybox(stack, 'Relaybox', props);
  const handler = relaybox.addHandler('Paid', { messageType: 'paid', entry: 'nowhere.ts', code });
  expect(propertiesOf(handler.function).Code).toHaveProperty('ZipFile');
  Annotations.fromStack(stack).hasWarning('*', Match.stringLikeRegexp('relaybox:unused-code'));
});
