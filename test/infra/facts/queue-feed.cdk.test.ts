import {
  App,
  Aspects,
  CfnCondition,
  aws_events as events,
  Fn,
  aws_iam as iam,
  Lazy,
  NestedStack,
  Stack,
  aws_sns as sns,
  aws_sqs as sqs,
  aws_sns_subscriptions as subscriptions,
  aws_events_targets as targets,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { describe, expect, test } from 'vitest';
import { Destination, type InboxProps, Relaybox, type RelayboxProps } from '../../../infra/index.ts';
import { databaseIn, env, newStack } from '../../support/infra/findings.ts';
import { inline } from '../../support/infra/inline.ts';

const listing = { source: 'shop', messageTypes: ['order.placed'] };
const fromTopics = {
  Effect: 'Allow',
  Action: 'sqs:SendMessage',
  Principal: { Service: 'sns.amazonaws.com' },
};

function relayboxIn(stack: Stack, props: Partial<RelayboxProps> = { inboxes: [listing] }): Relaybox {
  const common = { source: 'shipping', logins: false, monitoring: false } as const;
  return new Relaybox(stack, 'Relaybox', { ...common, database: databaseIn(stack), ...props });
}

function feedIn(stack: Stack): unknown {
  const [ingest] = Object.values(Template.fromStack(stack).findResources('AWS::Lambda::Function'))
    .map(({ Properties }) => Properties.Environment?.Variables)
    .filter((variables) => variables?.RELAYBOX_INBOX_SOURCE);
  return ingest.RELAYBOX_INBOX_FEED ?? 'shared';
}

type Connect = (queue: sqs.Queue, stack: Stack) => unknown;

/** What ingest is told about its queue, which has the name `shipping`. */
function feedAfter(connect: Connect): unknown {
  const stack = newStack();
  const queue = relayboxIn(stack).ingests[0].queue as sqs.Queue;
  (queue.node.defaultChild as sqs.CfnQueue).queueName = 'shipping';
  connect(queue, stack);
  return feedIn(stack);
}

function addPolicy(scope: Stack, url: string, Statement: unknown = [fromTopics]): unknown {
  return new sqs.CfnQueuePolicy(scope, 'Policy', { queues: [url], policyDocument: { Statement } });
}

const neighbourOf = (stack: Stack): Stack => new Stack(stack.node.root as App, 'Neighbour', { env });

describe('a queue is shared once it has', () => {
  test.each<[string, Connect]>([
    [
      'a subscription',
      (queue, stack) =>
        new sns.Topic(stack, 'Events').addSubscription(new subscriptions.SqsSubscription(queue)),
    ],
    [
      'a rule',
      (queue, stack) =>
        new events.Rule(stack, 'Rule', {
          eventPattern: { source: ['shop'] },
          targets: [new targets.SqsQueue(queue)],
        }),
    ],
    [
      'a grant that an Aspect adds',
      (queue) =>
        Aspects.of(queue).add({
          visit: (node) =>
            node === queue && queue.grantSendMessages(new iam.ServicePrincipal('sns.amazonaws.com')),
        }),
    ],
    [
      'a separate QueuePolicy',
      (queue, stack) =>
        new sqs.QueuePolicy(stack, 'Policy', { queues: [queue] }).document.addStatements(
          iam.PolicyStatement.fromJson({ ...fromTopics, Resource: queue.queueArn }),
        ),
    ],
    [
      'an inline policy',
      ({ queueUrl }, stack) =>
        new sqs.CfnQueueInlinePolicy(stack, 'Policy', {
          queue: queueUrl,
          policyDocument: { Statement: fromTopics },
        }),
    ],
    [
      'lazy statements',
      ({ queueUrl }, stack) => addPolicy(stack, queueUrl, Lazy.any({ produce: () => [fromTopics] })),
    ],
    [
      'a conditional statement',
      ({ queueUrl }, stack) => {
        const { logicalId } = new CfnCondition(stack, 'Live', {
          expression: Fn.conditionEquals(stack.stackId, 'a'),
        });
        addPolicy(stack, queueUrl, [Fn.conditionIf(logicalId, fromTopics, Fn.ref('AWS::NoValue'))]);
      },
    ],
    ['a policy in another stack', ({ queueUrl }, stack) => addPolicy(neighbourOf(stack), queueUrl)],
    [
      'a policy in a nested stack',
      ({ queueUrl }, stack) => addPolicy(new NestedStack(stack, 'In'), queueUrl),
    ],
    [
      'a policy for its attribute QueueUrl',
      (queue, stack) => addPolicy(stack, (queue.node.defaultChild as sqs.CfnQueue).attrQueueUrl),
    ],
    [
      'a policy for its URL as text',
      (_, stack) => addPolicy(stack, 'https://sqs.eu-west-1.amazonaws.com/111111111111/shipping'),
    ],
    [
      'a policy in a stack that imports it by its ARN',
      ({ queueArn }, stack) => {
        const neighbour = neighbourOf(stack);
        addPolicy(neighbour, sqs.Queue.fromQueueArn(neighbour, 'Theirs', queueArn).queueUrl);
      },
    ],
  ])('%s', (_, connect) => {
    expect(feedAfter(connect)).toBe('shared');
  });
});

describe('a queue is still fed directly with', () => {
  test.each<[string, Connect]>([
    ['only its own policy, which demands TLS', () => {}],
    [
      "a grant to another account's relay",
      (queue) => queue.grantSendMessages(new iam.AccountPrincipal('222222222222')),
    ],
    ["another queue's policy", (_, stack) => addPolicy(stack, new sqs.Queue(stack, 'Other').queueUrl)],
    [
      'a policy for a URL that only ends like its own',
      (_, stack) => addPolicy(stack, 'https://sqs.eu-west-1.amazonaws.com/111111111111/free-shipping'),
    ],
    [
      "a shared policy's statement for another queue",
      ({ queueUrl }, stack) =>
        addPolicy(stack, queueUrl, [{ ...fromTopics, Resource: new sqs.Queue(stack, 'Other').queueArn }]),
    ],
  ])('%s', (_, connect) => {
    expect(feedAfter(connect)).toBe('direct');
  });
});

test.each<[string, object]>([
  [
    'shared',
    { Principal: '*', Condition: { ArnEquals: { 'aws:SourceArn': 'arn:aws:sns:eu-west-1:1:events' } } },
  ],
  ['shared', { Principal: { AWS: '*' }, Action: ['SQS:*'] }],
  ['shared', { Principal: { AWS: ['222222222222', '*'] }, Action: '*' }],
  ['shared', { Principal: undefined, NotPrincipal: { AWS: '222222222222' } }],
  ['shared', { Action: undefined, NotAction: 'sqs:PurgeQueue' }],
  ['shared', { Principal: '*', Condition: { StringEqualsIfExists: { 'aws:PrincipalOrgID': 'o-1' } } }],
  ['direct', { Principal: '*', Condition: { StringEquals: { 'aws:PrincipalOrgID': 'o-1' } } }],
  ['direct', { Principal: { AWS: 'arn:aws:iam::222222222222:role/ShopService' } }],
  ['direct', { Action: 'sqs:GetQueueAttributes' }],
  ['direct', { Effect: 'Deny' }],
])('the feed is %s for a statement with %j', (feed, fields) => {
  expect(feedAfter(({ queueUrl }, stack) => addPolicy(stack, queueUrl, [{ ...fromTopics, ...fields }]))).toBe(
    feed,
  );
});

test.each<[string, string, (stack: Stack) => Partial<RelayboxProps>]>([
  ['shared', 'an imported queue', (stack) => ({ inboxes: [imported(stack)] })],
  [
    'direct',
    'an imported queue whose own ingest says so',
    (stack) => ({
      inboxes: [
        { ...imported(stack), ingest: { code: inline, environment: { RELAYBOX_INBOX_FEED: 'direct' } } },
      ],
    }),
  ],
  [
    'direct',
    'an ingest that lists types in its code',
    () => ({ inboxes: [{ source: 'shop', ingest: { code: inline } }] }),
  ],
  [
    'direct',
    'Destination.inbox()',
    () => ({ destinations: { own: Destination.inbox({ messageTypes: ['a'] }) } }),
  ],
])('the feed is %s for %s', (feed, _, props) => {
  const stack = newStack();
  relayboxIn(stack, props(stack));
  expect(feedIn(stack)).toBe(feed);
});

function imported(stack: Stack): InboxProps {
  return { ...listing, queue: sqs.Queue.fromQueueArn(stack, 'In', 'arn:aws:sqs:eu-west-1:111111111111:in') };
}

test("a policy outside a nested stack changes that stack's hash, so that it is deployed again", () => {
  function nested(hasPolicy: boolean): unknown[] {
    const parent = new Stack(new App(), 'App', { env });
    const stack = new NestedStack(parent, 'Service');
    const { queueUrl } = relayboxIn(stack).ingests[0].queue;
    addPolicy(parent, queueUrl, [{ ...fromTopics, Effect: hasPolicy ? 'Allow' : 'Deny' }]);
    return [feedIn(stack), Template.fromStack(parent).findResources('AWS::CloudFormation::Stack')];
  }
  const [before, after] = [nested(false), nested(true)];
  expect([before[0], after[0]]).toEqual(['direct', 'shared']);
  expect(after[1]).not.toEqual(before[1]);
});
