/** The access checks: for each route, what passes, what fails and what stays unknown. */
import {
  aws_ec2 as ec2,
  aws_events as events,
  aws_iam as iam,
  aws_kms as kms,
  type Stack,
  aws_sns as sns,
  aws_sqs as sqs,
  aws_events_targets as targets,
} from 'aws-cdk-lib';
import { SqsSubscription } from 'aws-cdk-lib/aws-sns-subscriptions';
import { describe, expect, test } from 'vitest';
import { Destination, type InboxProps, type Relaybox } from '../../../infra/index.ts';
import { answerOn, findings } from '../../support/infra/findings.ts';

const arn = (service: string, name = 'theirs', region = 'eu-west-1', account = '111111111111') =>
  `arn:aws:${service}:${region}:${account}:${name}`;
const foreign = (service: string, name = 'theirs') => arn(service, name, 'eu-west-1', '222222222222');
const key = (stack: Stack, props: kms.KeyProps = {}) => new kms.Key(stack, 'Key', props) as kms.IKey;
const importedKey = (stack: Stack) => kms.Key.fromKeyArn(stack, 'Key', arn('kms', 'key/1'));
const topic = (stack: Stack, props: sns.TopicProps = {}) => new sns.Topic(stack, 'Topic', props);
const queue = (stack: Stack, props: sqs.QueueProps = {}) => new sqs.Queue(stack, 'Queue', props);
const importedQueue = (stack: Stack, queueArn = arn('sqs')) =>
  sqs.Queue.fromQueueArn(stack, 'Queue', queueArn);
const statement = (props: iam.PolicyStatementProps) =>
  new iam.PolicyStatement({ principals: [new iam.AnyPrincipal()], resources: ['*'], ...props });
/** A key that its account may administer but not use. */
const closedKey = (stack: Stack) =>
  key(stack, {
    policy: new iam.PolicyDocument({
      statements: [statement({ actions: ['kms:Put*'], principals: [new iam.AccountRootPrincipal()] })],
    }),
  });

/** Encrypts behind the construct's back, as an Aspect would. */
function overrideKey<T extends sqs.Queue | sns.Topic>(resource: T, keyId: string): T {
  (resource.node.defaultChild as sqs.CfnQueue).addPropertyOverride('KmsMasterKeyId', keyId);
  return resource;
}

type Case<T> = [name: string, answer: string, make: (stack: Stack) => T];

describe('alarm → topic', () => {
  test.each<Case<sns.ITopic>>([
    ['the default policy', 'PASS', topic],
    ['enforceSSL, which Relaybox opens', 'PASS', (s) => topic(s, { enforceSSL: true })],
    ["the app's key, which Relaybox opens", 'PASS', (s) => topic(s, { masterKey: key(s) })],
    ['a key that the topic does not know', 'FAIL', (s) => overrideKey(topic(s), key(s).keyArn)],
    [
      'alias/aws/sns',
      'FAIL',
      (s) => topic(s, { masterKey: kms.Alias.fromAliasName(s, 'Key', 'alias/aws/sns') }),
    ],
    ['an imported key', 'UNKNOWN', (s) => topic(s, { masterKey: importedKey(s) })],
    ['an imported topic', 'UNKNOWN', (s) => sns.Topic.fromTopicArn(s, 'Topic', arn('sns'))],
    ['another region', 'FAIL', (s) => sns.Topic.fromTopicArn(s, 'Topic', arn('sns', 'x', 'us-east-1'))],
    ['a FIFO topic', 'FAIL', (s) => topic(s, { fifo: true })],
  ])('%s: %s', (_, answer, make) => {
    expect(
      answerOn(
        findings((stack) => ({ alarmTopic: make(stack) })),
        'CloudWatch → App/Topic',
      ),
    ).toBe(answer);
  });

  test.each([
    ['for another service', 'FAIL', {}, { principals: [new iam.ServicePrincipal('s3.amazonaws.com')] }],
    ['that denies everyone', 'FAIL', { enforceSSL: true }, { effect: iam.Effect.DENY }],
    [
      'for another account',
      'FAIL',
      {},
      { conditions: { StringEquals: { 'aws:SourceAccount': '222222222222' } } },
    ],
    [
      'with an unfamiliar condition',
      'UNKNOWN',
      {},
      { conditions: { StringEquals: { 'aws:SourceOrgID': 'o-1' } } },
    ],
  ])('a later policy %s: %s', (_, answer, props, later) => {
    const found = findings(
      (stack) => ({ alarmTopic: topic(stack, props) }),
      (_, stack) =>
        (stack.node.findChild('Topic') as sns.Topic).addToResourcePolicy(
          statement({ actions: ['sns:Publish'], ...later }),
        ),
    );
    expect(answerOn(found, 'CloudWatch → App/Topic')).toBe(answer);
  });
});

const pattern = { source: ['payments'] };
const senders = {
  rule: {
    granted: (s: Stack, to: sqs.IQueue, id = 'Sender') =>
      new events.Rule(s, id, { eventPattern: pattern, targets: [new targets.SqsQueue(to)] }),
    bare: (s: Stack, to: sqs.IQueue) =>
      new events.CfnRule(s, 'Sender', { eventPattern: pattern, targets: [{ id: 'a', arn: to.queueArn }] }),
  },
  topic: {
    granted: (s: Stack, to: sqs.IQueue, id = 'Sender') =>
      new sns.Topic(s, id).addSubscription(new SqsSubscription(to)),
    bare: (s: Stack, to: sqs.IQueue) =>
      new sns.CfnSubscription(s, 'Subscription', {
        topicArn: new sns.Topic(s, 'Sender').topicArn,
        protocol: 'sqs',
        endpoint: to.queueArn,
      }),
  },
};

describe.each(Object.entries(senders))('%s → queue, added after Relaybox', (_, { granted, bare }) => {
  const answer = (make: (stack: Stack) => sqs.IQueue, send: (stack: Stack, to: sqs.IQueue) => unknown) =>
    answerOn(
      findings(
        (stack) => ({ inboxes: [{ source: 'payments', queue: make(stack) }] }),
        (_, stack) => send(stack, stack.node.findChild('Queue') as sqs.IQueue),
      ),
      'delivery · App/Sender →',
    );

  test.each<Case<sqs.IQueue>>([
    ["the CDK's grant", 'PASS', queue],
    ["the app's key", 'PASS', (s) => queue(s, { encryptionMasterKey: key(s) })],
    ['a key without the grant', 'FAIL', (s) => overrideKey(queue(s), key(s).keyArn)],
    ['alias/aws/sqs', 'FAIL', (s) => overrideKey(queue(s), 'alias/aws/sqs')],
    ['an imported key', 'UNKNOWN', (s) => queue(s, { encryptionMasterKey: importedKey(s) })],
    ['an imported queue', 'UNKNOWN', importedQueue],
  ])('%s: %s', (_, expected, make) => expect(answer(make, granted)).toBe(expected));

  test('no queue policy: FAIL', () => expect(answer(queue, bare)).toBe('FAIL'));

  test('a policy for another sender only: FAIL', () => {
    expect(answer(queue, (stack, to) => [granted(stack, to, 'Other'), bare(stack, to)])).toBe('FAIL');
  });
});

describe('rule → bus', () => {
  const roleArn = 'arn:aws:iam::111111111111:role/forward';
  const bus = (s: Stack, kmsKey?: kms.IKey) =>
    new events.CfnEventBus(s, 'Next', { name: 'next', ...(kmsKey && { kmsKeyIdentifier: kmsKey.keyArn }) })
      .attrArn;

  test.each<Case<{ arn: string; roleArn?: string }>>([
    ['with a role', 'PASS', (s) => ({ arn: bus(s), roleArn })],
    ['without a role', 'FAIL', (s) => ({ arn: bus(s) })],
    ['another account', 'UNKNOWN', () => ({ arn: foreign('events', 'event-bus/central'), roleArn })],
    [
      'a granted key',
      'PASS',
      (s) => ({ arn: new events.EventBus(s, 'Next', { kmsKey: key(s) }).eventBusArn, roleArn }),
    ],
    ['a key without the grant', 'FAIL', (s) => ({ arn: bus(s, key(s)), roleArn })],
    ['an imported key', 'UNKNOWN', (s) => ({ arn: bus(s, importedKey(s)), roleArn })],
  ])('%s: %s', (_, answer, target) => {
    const found = findings((stack) => {
      const ours = new events.EventBus(stack, 'Bus') as events.IEventBus;
      new events.CfnRule(stack, 'Rule', {
        eventBusName: ours.eventBusName,
        eventPattern: pattern,
        targets: [{ id: 'a', ...target(stack) }],
      });
      return { destinations: { events: Destination.eventBus(ours) } };
    });
    expect(answerOn(found, 'App/Rule →')).toBe(answer);
  });
});

describe('function → queue and its key', () => {
  const theirs = (queueArn: string, encryption: 'sqs' | 'kms' | 'kms-managed') => (s: Stack) => ({
    queue: importedQueue(s, queueArn),
    queueFacts: { encryption },
  });

  test.each<Case<Pick<InboxProps, 'queueFacts'> & { queue: sqs.IQueue }>>([
    ['this account', 'PASS', theirs(arn('sqs'), 'sqs')],
    ['another account', 'UNKNOWN', theirs(foreign('sqs'), 'sqs')],
    ['alias/aws/sqs in this account', 'PASS', theirs(arn('sqs'), 'kms-managed')],
    ['alias/aws/sqs in another account', 'FAIL', theirs(foreign('sqs'), 'kms-managed')],
    ["the app's key", 'PASS', (s) => ({ queue: queue(s, { encryptionMasterKey: key(s) }) })],
    [
      'a key that refuses the account',
      'FAIL',
      (s) => ({ queue: queue(s, { encryptionMasterKey: closedKey(s) }) }),
    ],
    ['an imported key', 'UNKNOWN', (s) => ({ queue: queue(s, { encryptionMasterKey: importedKey(s) }) })],
    ['a key that could not be granted', 'UNKNOWN', theirs(arn('sqs'), 'kms')],
    ['undeclared encryption', 'UNKNOWN', (s) => ({ queue: importedQueue(s) })],
  ])('%s, for ingest and relay: %s', (_, answer, make) => {
    const found = findings((stack) => {
      const given = make(stack);
      return {
        inboxes: [{ source: 'a', ...given }],
        destinations: { out: Destination.queue(given.queue, given) },
      };
    });
    expect([answerOn(found, 'Ingest-a/Function →'), answerOn(found, 'Relay/Function →')]).toEqual([
      answer,
      answer,
    ]);
  });

  test('another region works as a destination, but not as an inbox', () => {
    const found = findings((stack) => {
      const far = theirs(arn('sqs', 'far', 'us-east-1'), 'sqs')(stack);
      return { inboxes: [{ source: 'a', ...far }], destinations: { out: Destination.queue(far.queue, far) } };
    });
    expect([answerOn(found, 'Ingest-a/Function →'), answerOn(found, 'Relay/Function →')]).toEqual([
      'FAIL',
      'PASS',
    ]);
  });
});

describe('relay → topic or bus', () => {
  test.each<Case<Destination>>([
    [
      'an encrypted topic',
      'PASS',
      (s) => Destination.topic(topic(s, { masterKey: key(s) }), { format: 'relaybox' }),
    ],
    [
      'a key that refuses the account',
      'FAIL',
      (s) => Destination.topic(topic(s, { masterKey: closedKey(s) }), { format: 'relaybox' }),
    ],
    [
      "another account's topic",
      'UNKNOWN',
      (s) =>
        Destination.topic(sns.Topic.fromTopicArn(s, 'Topic', foreign('sns')), {
          format: 'relaybox',
          encryption: 'none',
        }),
    ],
    [
      "another account's bus",
      'UNKNOWN',
      (s) =>
        Destination.eventBus(events.EventBus.fromEventBusArn(s, 'Bus', foreign('events', 'event-bus/b'))),
    ],
  ])('%s: %s', (_, answer, make) => {
    expect(
      answerOn(
        findings((stack) => ({ destinations: { out: make(stack) } })),
        'Relay/Function →',
      ),
    ).toBe(answer);
  });
});

test.each<Case<kms.IKey>>([
  ["the app's key", 'PASS', key],
  ['an imported key', 'UNKNOWN', importedKey],
])('logs → %s: %s', (_, answer, make) => {
  expect(
    answerOn(
      findings((stack) => ({ logEncryptionKey: make(stack) })),
      'CloudWatch Logs →',
    ),
  ).toBe(answer);
});

describe('function → AWS services', () => {
  const isolated = (stack: Stack) =>
    new ec2.Vpc(stack, 'Vpc', {
      maxAzs: 1,
      subnetConfiguration: [{ name: 'isolated', subnetType: ec2.SubnetType.PRIVATE_ISOLATED }],
    }) as ec2.IVpc;
  const egress = (then: (vpc: ec2.IVpc, relaybox: Relaybox) => unknown) =>
    answerOn(
      findings(
        (stack) => ({ vpc: isolated(stack) }),
        (relaybox) => then(relaybox.network.vpc as ec2.IVpc, relaybox),
      ),
      'egress',
    );
  const from = (cidr: string) => (endpoint: ec2.InterfaceVpcEndpoint) =>
    endpoint.connections.allowDefaultPortFrom(ec2.Peer.ipv4(cidr));
  const { SQS, SECRETS_MANAGER } = ec2.InterfaceVpcEndpointAwsService;

  test.each<[string, string, (endpoint: ec2.InterfaceVpcEndpoint, relaybox: Relaybox) => unknown]>([
    ['no rule', 'FAIL', () => {}],
    [
      'a rule for the functions',
      'PASS',
      (endpoint, { relay }) => endpoint.connections.allowDefaultPortFrom(relay.function),
    ],
    ['a rule for their range', 'PASS', from('10.0.0.0/8')],
    ['a rule for another range', 'FAIL', from('192.168.0.0/16')],
    [
      'a prefix list',
      'UNKNOWN',
      (endpoint) => endpoint.connections.allowDefaultPortFrom(ec2.Peer.prefixList('pl-1')),
    ],
    [
      'a policy with an unfamiliar condition',
      'UNKNOWN',
      (endpoint) => [
        from('10.0.0.0/8')(endpoint),
        endpoint.addToPolicy(
          statement({ actions: ['sqs:*'], conditions: { StringEquals: { 'aws:PrincipalOrgID': 'o-1' } } }),
        ),
      ],
    ],
    [
      'a policy without our action',
      'FAIL',
      (endpoint) => [
        from('10.0.0.0/8')(endpoint),
        endpoint.addToPolicy(statement({ actions: ['sqs:ListQueues'] })),
      ],
    ],
  ])('a closed endpoint with %s: %s', (_, answer, open) => {
    const found = egress((vpc, relaybox) => {
      vpc.addInterfaceEndpoint('Secrets', { service: SECRETS_MANAGER });
      open(vpc.addInterfaceEndpoint('Sqs', { service: SQS, open: false }), relaybox);
    });
    expect(found).toBe(answer);
  });

  test.each([
    ['to a NAT', 'PASS', ['0.0.0.0/0'], { natGatewayId: 'nat-1' }],
    ['to a NAT in two halves', 'PASS', ['0.0.0.0/1', '128.0.0.0/1'], { natGatewayId: 'nat-1' }],
    ['to a transit gateway', 'UNKNOWN', ['0.0.0.0/0'], { transitGatewayId: 'tgw-1' }],
  ])('a low-level route %s: %s', (_, answer, ranges, target) => {
    const found = egress((vpc) =>
      ranges.map(
        (destinationCidrBlock, index) =>
          new ec2.CfnRoute(vpc.stack, `Route${index}`, {
            routeTableId: vpc.isolatedSubnets[0]?.routeTable.routeTableId ?? '',
            destinationCidrBlock,
            ...target,
          }),
      ),
    );
    expect(found).toBe(answer);
  });

  test('imported subnets: UNKNOWN', () => {
    const found = findings((s) => ({
      vpc: isolated(s),
      vpcSubnets: { subnets: [ec2.Subnet.fromSubnetId(s, 'Subnet', 'subnet-1')] },
    }));
    expect(answerOn(found, 'egress')).toBe('UNKNOWN');
  });

  test('a topic needs the SNS endpoint', () => {
    const found = findings((s) => ({
      vpc: isolated(s),
      destinations: { out: Destination.topic(topic(s), { format: 'relaybox' }) },
    }));
    expect(found.join()).toContain('InterfaceVpcEndpointAwsService.SNS');
  });

  test.each<Case<ec2.IVpc>>([
    ['without a NAT', 'FAIL', isolated],
    [
      'in an imported VPC',
      'UNKNOWN',
      (s) =>
        ec2.Vpc.fromVpcAttributes(s, 'Vpc', {
          vpcId: 'vpc-1',
          availabilityZones: ['a'],
          privateSubnetIds: ['subnet-1'],
        }),
    ],
    ['with a NAT', 'PASS', (s) => new ec2.Vpc(s, 'Vpc', { maxAzs: 1 }) as ec2.IVpc],
  ])('a destination in another region %s: %s', (_, answer, vpc) => {
    const found = findings((s) => ({
      vpc: vpc(s),
      destinations: { far: Destination.queue(importedQueue(s, arn('sqs', 'q', 'us-east-1'))) },
    }));
    expect(answerOn(found, 'egress · destination far')).toBe(answer);
  });
});

describe('policies that replace each other', () => {
  const allow = (service: string, action: string) =>
    statement({ actions: [action], principals: [new iam.ServicePrincipal(`${service}.amazonaws.com`)] });

  test.each([
    ['topic', 's3', 'WARNING'],
    ['rule', 's3', 'WARNING'],
    ['topic', 'sns', 'PASS'],
  ] as const)('a queue that a %s feeds, with a second policy for %s: %s', (sender, service, answer) => {
    const found = findings((stack) => {
      const to = queue(stack);
      senders[sender].granted(stack, to);
      new sqs.QueuePolicy(stack, 'Second', { queues: [to] }).document.addStatements(
        allow(service, 'sqs:SendMessage'),
      );
      return { inboxes: [{ source: 'payments', queue: to }] };
    });
    expect(answerOn(found, 'App/Sender → App/Queue')).toBe(answer);
  });

  test("the finding names both policies of the alarms' topic", () => {
    const found = findings((stack) => {
      const alarmTopic = topic(stack, { enforceSSL: true });
      new sns.TopicPolicy(stack, 'Second', { topics: [alarmTopic] }).document.addStatements(
        allow('budgets', 'sns:Publish'),
      );
      return { alarmTopic };
    });
    expect(answerOn(found, 'CloudWatch → App/Topic')).toBe('WARNING');
    expect(String(found)).toContain('App/Topic/Policy, App/Second');
  });
});
