import { Duration, Lazy, aws_lambda as lambda, type aws_sqs as sqs } from 'aws-cdk-lib';
import { Match, Template } from 'aws-cdk-lib/assertions';
import { SqsEventSource } from 'aws-cdk-lib/aws-lambda-event-sources';
import { describe, expect, test } from 'vitest';
import type { ConsumerProps, RelayboxProps } from '../../../infra/index.ts';
import { type Parts, part, queue, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { inline } from '../../support/infra/inline.ts';

/** An app with one consumer, and its template. */
function consuming(props: ConsumerProps, over: Partial<RelayboxProps> = {}, parts: Parts = part()) {
  const relaybox = relayboxIn(parts, { inboxes: [], ...over });
  const consumer = relaybox.addConsumer('Emails', { source: 'orders-service', ...props });
  const template = Template.fromStack(parts.stack);
  const idOf = (construct: { node: { defaultChild?: unknown } }) =>
    parts.stack.getLogicalId(construct.node.defaultChild as lambda.CfnFunction);
  const fn = template.findResources('AWS::Lambda::Function')[idOf(consumer.function)]?.['Properties'];
  return { parts, relaybox, consumer, template, idOf, fn };
}

/** A user-defined function in the VPC. */
function ours({ stack, vpc }: Parts, props: Partial<lambda.FunctionProps> = {}): lambda.Function {
  return new lambda.Function(stack, 'Ours', {
    code: inline,
    handler: 'index.handler',
    runtime: lambda.Runtime.NODEJS_24_X,
    timeout: Duration.seconds(20),
    vpc,
    ...props,
  });
}

describe('a queue consumer', () => {
  test('reports batch failures, can produce, and waits for the migration', () => {
    const { template, consumer, relaybox, fn, idOf } = consuming({
      code: inline,
      consumer: 'emails',
      source: 'orders-service',
      environment: { MAIL_FROM: 'shop@example.com' },
    });
    template.hasResourceProperties('AWS::Lambda::EventSourceMapping', {
      FunctionName: { Ref: idOf(consumer.function) },
      EventSourceArn: { 'Fn::GetAtt': [idOf(consumer.queue), 'Arn'] },
      FunctionResponseTypes: ['ReportBatchItemFailures'],
      BatchSize: 10,
      ScalingConfig: { MaximumConcurrency: 2 },
    });
    expect(fn.Environment.Variables).toMatchObject({
      RELAYBOX_CONSUMER: 'emails',
      RELAYBOX_INBOX_SOURCE: 'orders-service',
      RELAYBOX_SOURCE: 'orders-service',
      RELAYBOX_WAKE_QUEUE_URL: { Ref: idOf(relaybox.relay.wakeQueue.queue) },
      RELAYBOX_DESTINATION_LIMITS: '{}',
      POWERTOOLS_SERVICE_NAME: relaybox.serviceName,
      MAIL_FROM: 'shop@example.com',
    });
    const [trigger = ''] = Object.keys(template.findResources('Custom::Trigger'));
    const resource = template.findResources('AWS::Lambda::Function')[idOf(consumer.function)];
    expect(resource?.['DependsOn']).toContain(trigger);
  });

  test('gets a queue and a dead-letter queue that pass the checks', () => {
    const { template, consumer, idOf, parts } = consuming({ code: inline, timeout: Duration.seconds(50) });
    const queues = template.findResources('AWS::SQS::Queue');
    expect(queues[idOf(consumer.queue)]?.['Properties']).toMatchObject({
      VisibilityTimeout: 300,
      RedrivePolicy: {
        deadLetterTargetArn: { 'Fn::GetAtt': [idOf(consumer.deadLetterQueue as sqs.Queue), 'Arn'] },
        maxReceiveCount: 5,
      },
    });
    expect(synthProblems(parts)).toBe('');
  });

  test('can adopt an existing function', () => {
    const parts = part();
    const { template, fn, idOf, consumer } = consuming({ function: ours(parts) }, {}, parts);
    expect(fn.RecursiveLoop).toBe('Allow');
    expect(Object.keys(fn.Environment.Variables)).toContain('RELAYBOX_DATABASE');
    template.hasResourceProperties('AWS::Lambda::EventSourceMapping', {
      FunctionName: { Ref: idOf(consumer.function) },
      FunctionResponseTypes: ['ReportBatchItemFailures'],
    });
    // Its own timeout counts: 6 × 20 s.
    template.hasResourceProperties('AWS::SQS::Queue', { VisibilityTimeout: 120 });
  });

  test('has alarms on its queue and its dead-letter queue', () => {
    const { template, idOf, consumer } = consuming({ code: inline }, { monitoring: {} });
    const alarms = JSON.stringify(template.findResources('AWS::CloudWatch::Alarm'));
    for (const id of [consumer.queue, consumer.deadLetterQueue as sqs.Queue].map(idOf)) {
      expect(alarms).toContain(id);
    }
    expect(alarms).toContain('Watches: Consumer Emails.');
  });

  test('requires entry, code or function', () => {
    expect(() => relayboxIn(part()).addConsumer('Emails', {})).toThrow(
      'App/Relaybox/Emails needs exactly one of',
    );
  });
});

describe("a consumer's receipts", () => {
  test('fail the synth if its queues outlast them', () => {
    const parts = part();
    const incoming = queue(parts, { retentionPeriod: Duration.days(14) });
    relayboxIn(parts).addConsumer('Emails', { code: inline, queue: incoming });
    expect(synthProblems(parts)).toMatch(
      /FAIL receipt-retention · .*\n.*30 days.*14 days in App\/Incoming.*14 days in App\/Dead.*= 42 days/,
    );
  });

  test('pass with a longer receiptRetention', () => {
    const parts = part();
    const retentionPeriod = Duration.days(13);
    const maintenance = { receiptRetention: Duration.days(41) };
    const { template, fn } = consuming(
      { code: inline, queue: queue(parts, { retentionPeriod }) },
      { maintenance },
      parts,
    );
    expect(fn).toBeDefined();
    expect(synthProblems(parts)).toBe('');
    template.hasResourceProperties('AWS::Lambda::Function', {
      Description: Match.stringLikeRegexp('retention'),
      Environment: { Variables: Match.objectLike({ RELAYBOX_RECEIPT_RETENTION_DAYS: '41' }) },
    });
  });

  test('cause only a warning for a producer that reads a queue', () => {
    const parts = part();
    const fn = ours(parts);
    const incoming = queue(parts, { retentionPeriod: Duration.days(14) });
    fn.addEventSource(new SqsEventSource(incoming, { reportBatchItemFailures: true, maxConcurrency: 2 }));
    relayboxIn(parts).grantProduce(fn, { maxConcurrency: 2, connections: 5 });
    const said = synthProblems(parts);
    expect(said).toContain('WARNING receipt-retention · App/Ours');
    expect(said).not.toContain('batch-failures');
  });
});

test('a message queue on an inbox handler fails, because it would never be read', () => {
  const parts = part();
  const incoming = queue(parts);
  const handler = relayboxIn(parts, { inboxes: [] }).addHandler('OrderPlaced', {
    messageType: 'order.placed',
    code: inline,
  });
  handler.function.addEventSource(new SqsEventSource(incoming, { reportBatchItemFailures: true }));
  const said = synthProblems(parts);
  expect(said).toContain(`FAIL handlers · ${handler.function.node.path}, triggered by ${incoming.node.path}`);
  expect(said).toContain('pass the queue to an inbox');
});

test('a custom event source without partial batch responses is reported', () => {
  const parts = part();
  const fn = ours(parts);
  fn.addEventSource(new SqsEventSource(queue(parts), { maxConcurrency: 2 }));
  relayboxIn(parts).grantProduce(fn, { maxConcurrency: 2, connections: 5 });
  expect(synthProblems(parts)).toContain('WARNING batch-failures · App/Ours');
});

describe('a custom Powertools service name', () => {
  const named = { POWERTOOLS_SERVICE_NAME: 'shop', POWERTOOLS_METRICS_NAMESPACE: 'Shop' };
  const variablesOf = ({ stack }: Parts, fn: lambda.Function) =>
    Template.fromStack(stack).findResources('AWS::Lambda::Function')[
      stack.getLogicalId(fn.node.defaultChild as lambda.CfnFunction)
    ]?.['Properties'].Environment.Variables;

  test("is kept by grantProduce, which otherwise sets Relaybox's", () => {
    const parts = part();
    const relaybox = relayboxIn(parts);
    const [theirs, unnamed] = [
      ours(parts, { environment: named }),
      new lambda.Function(parts.stack, 'Unnamed', {
        code: inline,
        handler: 'index.handler',
        runtime: lambda.Runtime.NODEJS_24_X,
        vpc: parts.vpc,
      }),
    ];
    for (const fn of [theirs, unnamed]) relaybox.grantProduce(fn, { maxConcurrency: 1, connections: 1 });
    expect(variablesOf(parts, theirs)).toMatchObject(named);
    expect(variablesOf(parts, unnamed)).toMatchObject({ POWERTOOLS_SERVICE_NAME: relaybox.serviceName });
    expect(synthProblems(parts)).toBe('');
  });

  test('is detected without resolving lazy values early', () => {
    const parts = part();
    let said = 'too early';
    const fn = ours(parts, { environment: { LATER: Lazy.string({ produce: () => said }) } });
    relayboxIn(parts).grantProduce(fn, { maxConcurrency: 1, connections: 1 });
    said = 'at the end';
    expect(variablesOf(parts, fn)).toMatchObject({ LATER: 'at the end' });
  });

  test('is kept by addHandler and addConsumer, beside the name that the alarms use', () => {
    const parts = part();
    const relaybox = relayboxIn(parts);
    const fn = ours(parts, { environment: named });
    relaybox.addHandler('OrderPlaced', { messageType: 'order.placed', function: fn });
    relaybox.addConsumer('Emails', { code: inline, environment: { POWERTOOLS_SERVICE_NAME: 'mail' } });
    expect(variablesOf(parts, fn)).toMatchObject(named);
    expect(variablesOf(parts, fn)).toMatchObject({ RELAYBOX_SERVICE_NAME: relaybox.serviceName });
    expect(synthProblems(parts)).not.toContain('POWERTOOLS');
  });
});
