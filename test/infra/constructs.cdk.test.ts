import { App, Duration, Stack } from 'aws-cdk-lib';
import { Annotations, Match, Template } from 'aws-cdk-lib/assertions';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import * as events from 'aws-cdk-lib/aws-events';
import * as iam from 'aws-cdk-lib/aws-iam';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import * as rds from 'aws-cdk-lib/aws-rds';
import * as secretsmanager from 'aws-cdk-lib/aws-secretsmanager';
import * as sqs from 'aws-cdk-lib/aws-sqs';
import { describe, expect, it, vi } from 'vitest';
import { Database, Destination, Relaybox, type RelayboxProps } from '../../infra/index.ts';
import { typeDigest } from '../../shared/publish/inbox-wakers.ts';
import { inline } from '../support/infra/inline.ts';

// The CDK's classes don't fit its own interfaces under `exactOptionalPropertyTypes`: hence the `as`.

const recommended = await import('aws-cdk-lib/recommended-feature-flags.json', { with: { type: 'json' } });

interface World {
  readonly stack: Stack;
  readonly vpc: ec2.IVpc;
  readonly database: Database;
}

const payments = { source: 'payments-service', messageTypes: ['order.placed', 'order.cancelled'] };

function world(context: Record<string, unknown> = {}): World {
  const app = new App({ context: { 'aws:cdk:bundling-stacks': [], ...context } });
  const stack = new Stack(app, 'Orders');
  const vpc = new ec2.Vpc(stack, 'Vpc', { maxAzs: 2, natGateways: 1 }) as ec2.IVpc;
  const cluster = new rds.DatabaseCluster(stack, 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_16_6 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    iamAuthentication: true,
    vpc,
  });
  return { stack, vpc, database: Database.fromCluster(cluster, { databaseName: 'app' }) };
}

function relayboxIn({ stack, database }: World, props: Partial<RelayboxProps> = {}): Relaybox {
  return new Relaybox(stack, 'Relaybox', { source: 'orders-service', database, logins: false, ...props });
}

/** The logical id of a construct's own resource. */
function idOf(stack: Stack, construct: { readonly node: { readonly defaultChild?: unknown } }): string {
  return stack.getLogicalId(construct.node.defaultChild as Parameters<Stack['getLogicalId']>[0]);
}

/** A function's variables, resolved as far as the template goes. */
function environmentOf(template: Template, stack: Stack, fn: lambda.IFunction): Record<string, unknown> {
  const resource = template.findResources('AWS::Lambda::Function')[idOf(stack, fn)];
  return resource?.['Properties'].Environment.Variables;
}

/** Parses a JSON variable. References become `<LogicalId>` or `<LogicalId.Attribute>`. */
function parsed(value: unknown): unknown {
  const parts: unknown[] =
    typeof value === 'string' ? [value] : (value as { 'Fn::Join': [string, unknown[]] })['Fn::Join'][1];
  const text = parts.map((part) => (typeof part === 'string' ? part : referenceOf(part)));
  return JSON.parse(text.join(''));
}

function referenceOf(part: unknown): string {
  const { Ref, 'Fn::GetAtt': attribute } = part as { Ref?: string; 'Fn::GetAtt'?: [string, string] };
  if (attribute?.[1] === 'Endpoint.Port') return '5432';
  return `<${Ref ?? attribute?.join('.')}>`;
}

describe('the relay', () => {
  it('runs traced on ARM64 and Node 26, without retries or loop detection', () => {
    const { stack, ...rest } = world();
    const { relay } = relayboxIn({ stack, ...rest });
    const template = Template.fromStack(stack);
    template.hasResourceProperties('AWS::Lambda::Function', {
      Description: 'Relaybox: publishes outbox messages to their destinations',
      Architectures: ['arm64'],
      Runtime: 'nodejs26.x',
      Handler: 'index.handler',
      MemorySize: 512,
      Timeout: 60,
      RecursiveLoop: 'Allow',
    });
    template.hasResourceProperties('AWS::Lambda::EventInvokeConfig', {
      FunctionName: { Ref: idOf(stack, relay.function) },
      MaximumRetryAttempts: 0,
      // With Lambda's default of six hours, throttled sweeps would pile up.
      MaximumEventAgeInSeconds: 60,
    });
  });

  it('has a wake queue that outlasts the longest delay, and no dead-letter queue', () => {
    const { stack, ...rest } = world();
    const { relay } = relayboxIn({ stack, ...rest });
    const template = Template.fromStack(stack);
    const queue = template.findResources('AWS::SQS::Queue')[idOf(stack, relay.wakeQueue.queue)];
    expect(queue?.['Properties']).toEqual({
      MessageRetentionPeriod: 1920,
      VisibilityTimeout: 360,
      SqsManagedSseEnabled: true,
    });
    template.hasResourceProperties('AWS::Lambda::EventSourceMapping', {
      FunctionName: { Ref: idOf(stack, relay.function) },
      BatchSize: 10,
      MaximumBatchingWindowInSeconds: Match.absent(),
      ScalingConfig: { MaximumConcurrency: 2 },
    });
  });

  it('refuses a FIFO wake queue, which cannot delay single messages', () => {
    const { stack, ...rest } = world();
    const wakeQueue = new sqs.Queue(stack, 'Wakes', { fifo: true });
    expect(() => relayboxIn({ stack, ...rest }, { relay: { wakeQueue } })).toThrow(
      /Orders\/Wakes.*FIFO.*standard/,
    );
  });

  it('is swept every minute, and drops late sweeps', () => {
    const { stack, ...rest } = world();
    const { relay } = relayboxIn({ stack, ...rest });
    Template.fromStack(stack).hasResourceProperties('AWS::Scheduler::Schedule', {
      ScheduleExpression: 'rate(1 minute)',
      FlexibleTimeWindow: { Mode: 'OFF' },
      Target: {
        Arn: { 'Fn::GetAtt': [idOf(stack, relay.function), 'Arn'] },
        RetryPolicy: { MaximumRetryAttempts: 0, MaximumEventAgeInSeconds: 60 },
      },
    });
  });

  it('gets its destinations by URL or ARN, and its login as a secret ARN', () => {
    const { stack, ...rest } = world();
    const orders = new sqs.Queue(stack, 'OrdersQueue', { fifo: true });
    const bus = new events.EventBus(stack, 'Bus') as events.IEventBus;
    const { relay } = relayboxIn(
      { stack, ...rest },
      {
        destinations: {
          orders: Destination.queue(orders, { keyed: true, onFailedKey: 'skip' }),
          events: Destination.eventBus(bus, { keyed: false }),
        },
      },
    );
    const template = Template.fromStack(stack);
    const environment = environmentOf(template, stack, relay.function);
    expect(parsed(environment['RELAYBOX_DESTINATIONS'])).toEqual({
      orders: { type: 'sqs', url: `<${idOf(stack, orders)}>`, fifo: true, onFailedKey: 'skip' },
      events: { type: 'eventbridge', bus: expect.stringMatching(/^<Bus\w+\.Arn>$/) },
    });
    expect(parsed(environment['RELAYBOX_DATABASE'])).toEqual({
      engine: 'postgres',
      host: expect.stringMatching(/^<Cluster\w+\.Endpoint\.Address>$/),
      port: 5432,
      database: 'app',
      secretArn: expect.stringMatching(/^<ClusterSecret/),
    });
  });

  it('takes its settings', () => {
    const { stack, ...rest } = world();
    const wakeQueue = new sqs.Queue(stack, 'Wakes', { visibilityTimeout: Duration.minutes(12) });
    const { relay } = relayboxIn(
      { stack, ...rest },
      {
        relay: {
          mode: 'continuous',
          sweepInterval: Duration.minutes(2),
          batchSize: 100,
          parallelism: 8,
          lease: Duration.seconds(60),
          afterSuccess: 'archive',
          onFailedKey: 'skip',
          memorySize: 1024,
          maxConcurrency: 4,
          wakeQueue,
        },
      },
    );
    const template = Template.fromStack(stack);
    expect(environmentOf(template, stack, relay.function)).toMatchObject({
      RELAYBOX_MODE: 'continuous',
      RELAYBOX_BATCH_SIZE: '100',
      RELAYBOX_PARALLELISM: '8',
      RELAYBOX_LEASE_SECONDS: '60',
      RELAYBOX_AFTER_SUCCESS: 'archive',
      RELAYBOX_ON_FAILED_KEY: 'skip',
      RELAYBOX_WAKE_QUEUE_URL: { Ref: idOf(stack, wakeQueue) },
    });
    template.hasResourceProperties('AWS::Lambda::Function', { MemorySize: 1024, Timeout: 120 });
    template.resourceCountIs('AWS::SQS::Queue', 1);
  });
});

describe('an inbox', () => {
  it('reads its queue and reports failures per record', () => {
    const { stack, ...rest } = world();
    const dead = new sqs.Queue(stack, 'Dead', { retentionPeriod: Duration.days(14) });
    const incoming = new sqs.Queue(stack, 'Incoming', {
      visibilityTimeout: Duration.minutes(3),
      deadLetterQueue: { queue: dead, maxReceiveCount: 5 },
    });
    const inboxes = [{ source: 'payments-service', consumer: 'billing', queue: incoming }];
    const [ingest] = relayboxIn({ stack, ...rest }, { inboxes }).ingests;
    const template = Template.fromStack(stack);
    expect(environmentOf(template, stack, ingest?.function as lambda.IFunction)).toMatchObject({
      RELAYBOX_INBOX_SOURCE: 'payments-service',
      RELAYBOX_CONSUMER: 'billing',
    });
    template.hasResourceProperties('AWS::Lambda::EventSourceMapping', {
      EventSourceArn: { 'Fn::GetAtt': [idOf(stack, incoming), 'Arn'] },
      FunctionResponseTypes: ['ReportBatchItemFailures'],
      ScalingConfig: { MaximumConcurrency: 5 },
    });
  });

  it('gets a queue and a dead-letter queue by default', () => {
    const { stack, ...rest } = world();
    const [ingest] = relayboxIn({ stack, ...rest }, { inboxes: [payments] }).ingests;
    const template = Template.fromStack(stack);
    const queues = template.findResources('AWS::SQS::Queue');
    const dead = ingest?.deadLetterQueue as sqs.Queue;
    expect(queues[idOf(stack, ingest?.queue as sqs.Queue)]?.['Properties']).toMatchObject({
      VisibilityTimeout: 180,
      RedrivePolicy: {
        deadLetterTargetArn: { 'Fn::GetAtt': [idOf(stack, dead), 'Arn'] },
        maxReceiveCount: 961,
      },
    });
    expect(queues[idOf(stack, dead)]?.['Properties']).toMatchObject({ MessageRetentionPeriod: 14 * 86_400 });
  });
});

describe('the migration', () => {
  it('runs after the database is reachable and before functions are updated', () => {
    const { stack, vpc, ...rest } = world();
    const relaybox = relayboxIn({ stack, vpc, ...rest }, { inboxes: [payments] });
    const handler = relaybox.addHandler('OrderPlaced', { messageType: 'order.placed', code: inline });
    const producer = functionIn({ stack, vpc, ...rest });
    relaybox.grantProduce(producer);
    const template = Template.fromStack(stack);
    const triggers = template.findResources('Custom::Trigger');
    const [triggerId = '', trigger] = Object.entries(triggers)[0] ?? [];
    expect(trigger?.['Properties']).toMatchObject({ InvocationType: 'RequestResponse', Timeout: '900000' });
    const needed: string[] = trigger?.['DependsOn'];
    expect(needed.some((id) => id.startsWith('ClusterWriter'))).toBe(true);
    expect(needed.some((id) => /^ClusterSecurityGroupfromOrdersRelayboxNetwork/.test(id))).toBe(true);
    const functions = template.findResources('AWS::Lambda::Function');
    const after = [relaybox.relay, relaybox.maintain, ...relaybox.ingests, handler].map(
      (worker) => worker.function,
    );
    for (const fn of [...after, producer]) {
      expect(functions[idOf(stack, fn)]?.['DependsOn'], fn.node.path).toContain(triggerId);
    }
  });

  it('can have a login of its own', () => {
    const { stack, vpc } = world();
    const secret = new secretsmanager.Secret(stack, 'Worker') as secretsmanager.ISecret;
    const owner = new secretsmanager.Secret(stack, 'Owner') as secretsmanager.ISecret;
    const database = Database.fromSecret(secret, {
      hostname: 'db.internal',
      databaseName: 'app',
      migrationSecret: owner,
      vpc,
    });
    const { migration, relay } = relayboxIn({ stack, vpc, database });
    const template = Template.fromStack(stack);
    const arnOf = (fn: lambda.IFunction) => parsed(environmentOf(template, stack, fn)['RELAYBOX_DATABASE']);
    expect(arnOf(migration.function)).toMatchObject({ secretArn: expect.stringMatching(/^<Owner/) });
    expect(arnOf(relay.function)).toMatchObject({ secretArn: expect.stringMatching(/^<Worker/) });
  });

  it('does not run at deployment if atDeploy is false', () => {
    const parts = world();
    relayboxIn(parts, { tables: { schema: 'public' }, migration: { atDeploy: false } });
    Template.fromStack(parts.stack).resourceCountIs('Custom::Trigger', 0);
  });
});

describe('a handler', () => {
  it('is woken by its own queue and swept each minute', () => {
    const { stack, ...rest } = world();
    const relaybox = relayboxIn({ stack, ...rest });
    const handler = relaybox.addHandler('OrderPlaced', {
      messageType: 'order.placed',
      entry: 'examples/orders/invoice-on-order-placed.ts',
      timeout: Duration.seconds(20),
    });
    const template = Template.fromStack(stack);
    template.hasResourceProperties('AWS::SQS::Queue', {
      VisibilityTimeout: 120,
      MessageRetentionPeriod: 1440,
    });
    template.hasResourceProperties('AWS::Lambda::EventSourceMapping', {
      FunctionName: { Ref: idOf(stack, handler.function) },
      EventSourceArn: { 'Fn::GetAtt': [idOf(stack, handler.wakeQueue.queue), 'Arn'] },
    });
    template.hasResourceProperties('AWS::Scheduler::Schedule', {
      Target: { Arn: { 'Fn::GetAtt': [idOf(stack, handler.function), 'Arn'] } },
    });
  });

  it('has a lease and a wake queue that follow its timeout', () => {
    const { stack, ...rest } = world();
    relayboxIn({ stack, ...rest }).addHandler('OrderPlaced', {
      messageType: 'order.placed',
      code: inline,
      memorySize: 512,
      timeout: Duration.minutes(2),
    });
    const template = Template.fromStack(stack);
    template.hasResourceProperties('AWS::Lambda::Function', {
      MemorySize: 512,
      Timeout: 120,
      Environment: { Variables: { RELAYBOX_MESSAGE_LEASE_SECONDS: '130' } },
    });
    template.hasResourceProperties('AWS::SQS::Queue', { VisibilityTimeout: 720 });
  });

  it('is woken by the ingests and handlers of its consumer, and by an operator', () => {
    const { stack, ...rest } = world();
    const relaybox = relayboxIn(
      { stack, ...rest },
      { inboxes: [payments, { ...payments, consumer: 'audit' }] },
    );
    const [placed, cancelled] = ['order.placed', 'order.cancelled'].map((messageType) =>
      relaybox.addHandler(messageType, { messageType, code: inline }),
    );
    const audit = relaybox.addHandler('Audit', {
      messageType: 'order.placed',
      consumer: 'audit',
      code: inline,
    });
    const template = Template.fromStack(stack);
    const queuesOf = (fn: lambda.IFunction | undefined) => {
      const variable = environmentOf(template, stack, fn as lambda.IFunction)['RELAYBOX_INBOX_WAKE_QUEUES'];
      const { prefix, queues } = parsed(variable) as { prefix: string; queues: Record<string, string> };
      return Object.entries(queues).map(([suffix, digests]) => [prefix + suffix, digests]);
    };
    const route = (handler: typeof audit | undefined, name: string) => {
      const queue =
        template.findResources('AWS::SQS::Queue')[idOf(stack, handler?.wakeQueue.queue as sqs.Queue)];
      return [
        `https://sqs.<AWS::Region>.<AWS::URLSuffix>/<AWS::AccountId>/${queue?.['Properties'].QueueName}`,
        typeDigest(name),
      ];
    };
    const ours = [route(placed, 'order.placed'), route(cancelled, 'order.cancelled')];
    for (const sender of [relaybox.ingests[0], placed, cancelled])
      expect(queuesOf(sender?.function)).toEqual(ours);
    expect(queuesOf(relaybox.ingests[1]?.function)).toEqual([route(audit, 'order.placed')]);
    expect(queuesOf(relaybox.maintain.function)).toEqual([...ours, route(audit, 'audit/order.placed')]);
  });

  it('can adopt an existing function', () => {
    const { stack, vpc, ...rest } = world();
    const relaybox = relayboxIn({ stack, vpc, ...rest });
    const fn = functionIn({ stack, vpc, ...rest });
    relaybox.addHandler('OrderPlaced', { messageType: 'order.placed', function: fn });
    const template = Template.fromStack(stack);
    expect(Object.keys(environmentOf(template, stack, fn))).toEqual(
      expect.arrayContaining(['RELAYBOX_DATABASE', 'RELAYBOX_SOURCE', 'RELAYBOX_WAKE_QUEUE_URL']),
    );
    template.hasResourceProperties('AWS::Lambda::EventInvokeConfig', {
      FunctionName: { Ref: idOf(stack, fn) },
      MaximumRetryAttempts: 0,
    });
    const resource = template.findResources('AWS::Lambda::Function')[idOf(stack, fn)];
    expect(resource?.['Properties'].RecursiveLoop).toBe('Allow');
  });

  it('requires entry, code or function', () => {
    const relaybox = relayboxIn(world());
    expect(() => relaybox.addHandler('X', { messageType: 'x' })).toThrow(
      /needs exactly one of `entry`, `code` or `function`/,
    );
    expect(() => relaybox.addHandler('Y', { messageType: 'y', entry: 'nowhere.ts' })).toThrow(
      /does not exist.*entry.*"nowhere\.ts"/,
    );
  });
});

function functionIn({ stack, vpc }: World): lambda.Function {
  return new lambda.Function(stack, 'PlaceOrder', {
    runtime: lambda.Runtime.NODEJS_24_X,
    handler: 'index.handler',
    code: inline,
    vpc,
  });
}

describe('grantProduce', () => {
  it('gives a function the database, the wake queue and the limits of the destinations', () => {
    const { stack, vpc, ...rest } = world();
    const bus = new events.EventBus(stack, 'Bus') as events.IEventBus;
    const relaybox = relayboxIn(
      { stack, vpc, ...rest },
      { destinations: { events: Destination.eventBus(bus) } },
    );
    const fn = functionIn({ stack, vpc, ...rest });
    relaybox.grantProduce(fn, { maxConcurrency: 5, connections: 1 });
    const template = Template.fromStack(stack);
    const environment = environmentOf(template, stack, fn);
    expect(parsed(environment['RELAYBOX_DESTINATION_LIMITS'])).toEqual({ events: { type: 'eventbridge' } });
    expect(environment['RELAYBOX_WAKE_QUEUE_URL']).toEqual({
      Ref: idOf(stack, relaybox.relay.wakeQueue.queue),
    });
    template.hasResourceProperties('AWS::EC2::SecurityGroupIngress', {
      GroupId: { 'Fn::GetAtt': [Match.stringLikeRegexp('^ClusterSecurityGroup'), 'GroupId'] },
      SourceSecurityGroupId: {
        'Fn::GetAtt': [Match.stringLikeRegexp('^PlaceOrderSecurityGroup'), 'GroupId'],
      },
      FromPort: { 'Fn::GetAtt': [Match.stringLikeRegexp('^Cluster'), 'Endpoint.Port'] },
    });
    const actions = JSON.stringify(
      template.findResources('AWS::IAM::Policy', {
        Properties: { Roles: [{ Ref: Match.stringLikeRegexp('^PlaceOrder') }] },
      }),
    );
    for (const action of ['sqs:SendMessage', 'secretsmanager:GetSecretValue'])
      expect(actions).toContain(action);
  });

  it("passes on each queue's maximum message size, defined or declared", () => {
    const { stack, vpc, ...rest } = world();
    const small = new sqs.Queue(stack, 'Small', { maxMessageSizeBytes: 262_144 });
    const late = new sqs.Queue(stack, 'Late');
    const arn = 'arn:aws:sqs:eu-central-1:111122223333:theirs';
    const theirs = (id: string) => sqs.Queue.fromQueueArn(stack, id, arn);
    const relaybox = relayboxIn(
      { stack, vpc, ...rest },
      {
        destinations: {
          small: Destination.queue(small),
          late: Destination.queue(late),
          plain: Destination.queue(new sqs.Queue(stack, 'Plain')),
          theirs: Destination.queue(theirs('Theirs'), { queueFacts: { maxMessageSizeBytes: 1_024 } }),
          unknown: Destination.queue(theirs('Unknown')),
        },
      },
    );
    (late.node.defaultChild as sqs.CfnQueue).maximumMessageSize = 2_048;
    const fn = functionIn({ stack, vpc, ...rest });
    relaybox.grantProduce(fn, { maxConcurrency: 5, connections: 1 });
    const environment = environmentOf(Template.fromStack(stack), stack, fn);
    expect(parsed(environment['RELAYBOX_DESTINATION_LIMITS'])).toEqual({
      small: { type: 'sqs', unordered: true, maxBytes: 262_144 },
      late: { type: 'sqs', unordered: true, maxBytes: 2_048 },
      plain: { type: 'sqs', unordered: true },
      theirs: { type: 'sqs', unordered: true, maxBytes: 1_024 },
      unknown: { type: 'sqs', unordered: true },
    });
  });

  it("opens the database from the function's stack, without CDK warnings", () => {
    const app = new App({ context: { 'aws:cdk:bundling-stacks': [] } });
    const base = new Stack(app, 'Base');
    const vpc = new ec2.Vpc(base, 'Vpc', { maxAzs: 2, natGateways: 1 }) as ec2.IVpc;
    const instance = new rds.DatabaseInstance(base, 'Instance', {
      engine: rds.DatabaseInstanceEngine.postgres({ version: rds.PostgresEngineVersion.VER_17 }),
      vpc,
    });
    const stack = new Stack(app, 'Orders');
    const database = Database.fromInstance(instance, { databaseName: 'app' });
    const fn = functionIn({ stack, vpc, database });
    relayboxIn({ stack, vpc, database }).grantProduce(fn);
    expect(() => app.synth()).not.toThrow();
    Template.fromStack(stack).hasResourceProperties('AWS::EC2::SecurityGroupIngress', {
      SourceSecurityGroupId: {
        'Fn::GetAtt': [Match.stringLikeRegexp('^PlaceOrderSecurityGroup'), 'GroupId'],
      },
    });
    const warnings = Annotations.fromStack(stack).findWarning('*', Match.stringLikeRegexp('Egress'));
    expect(warnings).toEqual([]);
  });

  it('lets an imported function wake a handler that is added after it', () => {
    const { stack, ...rest } = world();
    const relaybox = relayboxIn({ stack, ...rest });
    const role = iam.Role.fromRoleName(stack, 'Role', 'webhooks');
    const functionArn = stack.formatArn({ service: 'lambda', resource: 'function:webhooks' });
    relaybox.grantProduce(lambda.Function.fromFunctionAttributes(stack, 'Imported', { functionArn, role }));
    relaybox.addHandler('Paid', { messageType: 'paid', code: inline });
    const said = Annotations.fromStack(stack).findWarning(
      '/Orders/Imported',
      Match.stringLikeRegexp('addEnvironment'),
    );
    expect(said.map(({ entry }) => entry.data)).toEqual([expect.stringContaining(typeDigest('paid'))]);
    const policies = Template.fromStack(stack).findResources('AWS::IAM::Policy', {
      Properties: { Roles: ['webhooks'] },
    });
    expect(JSON.stringify(policies)).toContain('-wake-*');
  });

  it('lets a producer in another stack wake the handlers', () => {
    const { stack, ...rest } = world();
    const relaybox = relayboxIn({ stack, ...rest });
    const other = new Stack(App.of(stack), 'Api', { env: { account: stack.account, region: stack.region } });
    relaybox.grantProduce(functionIn({ ...rest, stack: other }));
    relaybox.addHandler('Paid', { messageType: 'paid', code: inline });
    const template = JSON.stringify(Template.fromStack(other));
    for (const text of [typeDigest('paid'), '-wake-*']) expect(template).toContain(text);
  });

  it('lists the variables to set on an imported function', () => {
    const { stack, ...rest } = world();
    const relaybox = relayboxIn({ stack, ...rest });
    const imported = lambda.Function.fromFunctionArn(
      stack,
      'Imported',
      'arn:aws:lambda:eu-central-1:111122223333:function:place-order',
    );
    relaybox.grantProduce(imported);
    const annotations = Annotations.fromStack(stack);
    const said = annotations
      .findWarning('/Orders/Imported', Match.anyValue())
      .map(({ entry }) => String(entry.data));
    const environment = said.find((text) => text.includes('environment'));
    expect(environment).toContain('cannot set its environment');
    for (const name of ['RELAYBOX_DATABASE=', 'RELAYBOX_WAKE_QUEUE_URL=', 'RELAYBOX_DESTINATION_LIMITS={}']) {
      expect(environment).toContain(name);
    }
    expect(environment).toContain('addEnvironment');
    expect(environment).toContain('"host":"<Cluster');
    const role = said.find((text) => text.includes('role'));
    for (const permission of ['sqs:SendMessage on <', 'secretsmanager:GetSecretValue on <']) {
      expect(role).toContain(permission);
    }
    expect(said.find((text) => text.includes('security group'))).toContain(
      'cannot give it access to the database',
    );
  });

  it('warns that a function outside the VPC cannot reach the database', () => {
    const { stack, ...rest } = world();
    const relaybox = relayboxIn({ stack, ...rest });
    const outside = new lambda.Function(stack, 'Outside', {
      runtime: lambda.Runtime.NODEJS_24_X,
      handler: 'index.handler',
      code: inline,
    });
    relaybox.grantProduce(outside);
    Annotations.fromStack(stack).hasWarning(
      '/Orders/Outside',
      Match.stringLikeRegexp('runs outside a VPC, but the database is in Orders/Vpc'),
    );
  });
});

describe('a database', () => {
  it('supports IAM logins without a secret', () => {
    const { stack, vpc } = world();
    const instance = new rds.DatabaseInstance(stack, 'Instance', {
      engine: rds.DatabaseInstanceEngine.postgres({ version: rds.PostgresEngineVersion.VER_17 }),
      iamAuthentication: true,
      vpc,
    });
    const database = Database.fromInstance(instance, { databaseName: 'app', iamUser: 'relaybox' });
    const { relay } = relayboxIn({ stack, vpc, database });
    const template = Template.fromStack(stack);
    const settings = parsed(environmentOf(template, stack, relay.function)['RELAYBOX_DATABASE']);
    expect(settings).toMatchObject({ user: 'relaybox', iam: true });
    expect(settings).not.toHaveProperty('secretArn');
    const policies = JSON.stringify(template.findResources('AWS::IAM::Policy'));
    expect(policies).toContain('rds-db:connect');
    expect(policies).not.toContain('secretsmanager:GetSecretValue');
  });

  it('behind a proxy needs an explicit secret and VPC', () => {
    const { stack, vpc } = world();
    const proxy = rds.DatabaseProxy.fromDatabaseProxyAttributes(stack, 'Proxy', {
      dbProxyArn: 'arn:aws:rds:eu-central-1:111122223333:db-proxy:prx-1',
      dbProxyName: 'proxy',
      endpoint: 'proxy.example.internal',
      securityGroups: [],
    });
    expect(() => Database.fromProxy(proxy, { databaseName: 'app', vpc })).toThrow(
      /cannot find a secret for Orders\/Proxy.*Pass `secret`, or pass `iamUser`/,
    );
    const secret = new secretsmanager.Secret(stack, 'Secret') as secretsmanager.ISecret;
    const database = Database.fromProxy(proxy, { databaseName: 'app', vpc, secret });
    expect(database.settings()).toMatchObject({ host: 'proxy.example.internal', port: 5432, proxy: true });
  });

  it('on Aurora Serverless derives its connection limit from its maximum capacity', () => {
    const { stack, vpc, database } = world();
    // 2 units are 4 GiB: 0.75 × 4 GiB / 9,531,392.
    expect(database.maxConnections).toBe(337);
    const large = new rds.DatabaseCluster(stack, 'Large', {
      engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_16_6 }),
      writer: rds.ClusterInstance.serverlessV2('Writer'),
      serverlessV2MaxCapacity: 64,
      vpc,
    });
    // Aurora caps connections when the minimum capacity is half a unit.
    expect(Database.fromCluster(large, { databaseName: 'app' }).maxConnections).toBe(2_000);
  });

  it('that auto-pauses gets time to resume, and a warning about sweeps', () => {
    const { stack, vpc } = world();
    const pausing = (id: string, seconds: number) =>
      new rds.DatabaseCluster(stack, id, {
        engine: rds.DatabaseClusterEngine.auroraPostgres({
          version: rds.AuroraPostgresEngineVersion.VER_16_6,
        }),
        writer: rds.ClusterInstance.serverlessV2('Writer'),
        serverlessV2MinCapacity: 0,
        serverlessV2AutoPauseDuration: Duration.seconds(seconds),
        vpc,
      });
    const database = Database.fromCluster(pausing('Pausing', 600), { databaseName: 'app' });
    expect(database.settings()).toMatchObject({ connectSeconds: 40 });
    expect(world().database.settings()).not.toHaveProperty('connectSeconds');
    const patient = { databaseName: 'app', connectTimeout: Duration.minutes(1) };
    expect(Database.fromCluster(pausing('Other', 300), patient).settings()).toMatchObject({
      connectSeconds: 60,
    });
    relayboxIn({ stack, vpc, database }, { relay: { sweepInterval: Duration.hours(1) } });
    Annotations.fromStack(stack).hasWarning(
      '/Orders/Relaybox',
      Match.stringLikeRegexp('pauses after 600 s.* 100%'),
    );
  });

  it('with an unsupported engine is refused', () => {
    const { stack, vpc } = world();
    const mysql = new rds.DatabaseInstance(stack, 'MySql', { engine: rds.DatabaseInstanceEngine.MYSQL, vpc });
    expect(() => Database.fromInstance(mysql, { databaseName: 'app' })).toThrow(
      /PostgreSQL.*SQL Server.*mysql/,
    );
  });

  it('can be in another stack', () => {
    const app = new App({ context: { 'aws:cdk:bundling-stacks': [] } });
    const base = new Stack(app, 'Base');
    const vpc = new ec2.Vpc(base, 'Vpc', { maxAzs: 2, natGateways: 1 }) as ec2.IVpc;
    const instance = new rds.DatabaseInstance(base, 'Instance', {
      engine: rds.DatabaseInstanceEngine.postgres({ version: rds.PostgresEngineVersion.VER_17 }),
      vpc,
    });
    const stack = new Stack(app, 'Orders');
    const relaybox = new Relaybox(stack, 'Relaybox', {
      source: 'orders-service',
      database: Database.fromInstance(instance, { databaseName: 'app' }),
      logins: false,
    });
    relaybox.addHandler('OrderPlaced', { messageType: 'order.placed', code: inline });
    expect(() => app.synth()).not.toThrow();
    Template.fromStack(stack).hasResourceProperties('AWS::EC2::SecurityGroupIngress', {
      SourceSecurityGroupId: {
        'Fn::GetAtt': [Match.stringLikeRegexp('^RelayboxNetworkSecurityGroup'), 'GroupId'],
      },
    });
  });
});

describe('Relaybox', () => {
  it('synthesises with and without the CDK feature flags', () => {
    vi.stubEnv('CDK_VALIDATION', 'true');
    for (const context of [recommended.default, {}]) {
      const parts = world(context);
      const relaybox = relayboxIn(parts, { inboxes: [payments] });
      relaybox.addHandler('OrderPlaced', { messageType: 'order.placed', code: inline });
      expect(() => Template.fromStack(parts.stack)).not.toThrow();
    }
  });

  it('makes the same template each time', () => {
    const templates = [world(), world()].map((parts) => {
      const relaybox = relayboxIn(parts, { inboxes: [payments] });
      relaybox.addHandler('OrderPlaced', {
        messageType: 'order.placed',
        entry: 'examples/orders/invoice-on-order-placed.ts',
      });
      return Template.fromStack(parts.stack).toJSON();
    });
    expect(templates[1]).toEqual(templates[0]);
  });

  it('derives its service name from its path, so two in one account stay apart', () => {
    const parts = world();
    const one = relayboxIn(parts);
    const other = new Relaybox(parts.stack, 'Other', {
      source: 'orders-service',
      database: parts.database,
      logins: false,
    });
    expect(one.serviceName).not.toBe(other.serviceName);
    expect(() => Template.fromStack(parts.stack)).not.toThrow();
  });
});
