import { describe, expect, test } from 'vitest';
import type { DeploymentFacts } from '../../../infra/checks/facts.ts';
import { checkDeployment } from '../../../infra/checks/index.ts';
import { findingOf, messageOf } from '../../support/infra/finding-of.ts';
import { deadLetterQueue, healthy, inbox, queue, source } from '../../support/infra/healthy.ts';

type Vpc = Extract<DeploymentFacts['network'], { kind: 'vpc' }>;
const vpc: Vpc = { kind: 'vpc', id: 'App/Vpc', route: 'none', elsewhere: [], endpoints: [] };

/** Without a bus and with IAM, only SQS is needed. */
function onlySqs(network: DeploymentFacts['network']): DeploymentFacts {
  return healthy({
    network,
    destinations: [],
    database: {
      id: 'Db',
      maxConnections: 84,
      otherConnections: 0,
      pausesAfterSeconds: undefined,
      credentials: 'iam',
    },
  });
}

/** Formats a fact for a test title. */
const said = (fact: unknown): string => (fact === undefined ? 'unknown' : String(fact));

function egress(network: Partial<Vpc>) {
  return findingOf(onlySqs({ ...vpc, ...network }), 'egress', 'App/Vpc');
}

describe('functions reach the services that they call', () => {
  test('a missing endpoint and route fails, and the fix names the endpoint', () => {
    expect(messageOf(onlySqs(vpc), 'egress', 'App/Vpc')).toMatchInlineSnapshot(`
      "  FAIL egress · App/Vpc
          SQS (needed to wake functions and to send messages to queues) cannot be reached. The VPC has no endpoint for this service, and the subnets have no outbound route.
          Fix: call vpc.addInterfaceEndpoint('SQS', { service: ec2.InterfaceVpcEndpointAwsService.SQS }), or use subnets with a NAT. If there is another network path, set egress: 'provided'. If the stack is already deployed, first read docs/guides/change-a-running-stack.md#other-changes."
    `);
  });

  test('only the required services are checked', () => {
    const missing = (facts: DeploymentFacts) =>
      checkDeployment(facts).filter(({ check, answer }) => check === 'egress' && answer === 'fail');
    expect(missing(healthy({ network: vpc })).map(({ message }) => message.split(' (')[0])).toEqual([
      'SQS',
      'EventBridge',
      'Secrets Manager',
    ]);
    expect(missing(onlySqs(vpc))).toHaveLength(1);
  });

  test('an endpoint or a NAT passes', () => {
    expect(
      egress({ endpoints: [{ service: 'sqs', admits: true, policyAllows: true, privateDns: true }] }).answer,
    ).toBe('pass');
    expect(egress({ route: 'nat' }).answer).toBe('pass');
    expect(egress({ route: 'nat', endpoints: undefined }).answer).toBe('pass');
  });

  test('public subnets fail: a function has no public address', () => {
    const found = egress({ route: 'internet-gateway' });
    expect([found.answer, found.message]).toEqual([
      'fail',
      expect.stringContaining('does not get a public IP address'),
    ]);
  });

  test('an endpoint without private DNS fails', () => {
    const found = egress({
      endpoints: [{ service: 'sqs', admits: true, policyAllows: true, privateDns: false }],
    });
    expect([found.answer, found.fix]).toEqual(['fail', expect.stringContaining('privateDnsEnabled: true')]);
    expect(
      egress({ endpoints: [{ service: 'sqs', admits: true, policyAllows: true, privateDns: undefined }] })
        .answer,
    ).toBe('unknown');
  });

  test('a function in its own subnets is checked for the services that it calls', () => {
    const elsewhere = [{ function: 'App/PlaceOrder', route: 'none' as const }];
    const facts = healthy({ network: { ...vpc, route: 'nat', elsewhere } });
    const found = checkDeployment(facts).filter(
      ({ check, answer }) => check === 'egress' && answer === 'fail',
    );
    expect(found.map(({ subject, message }) => [subject, message.split(' (')[0]])).toEqual([
      ['App/PlaceOrder', 'SQS'],
      ['App/PlaceOrder', 'Secrets Manager'],
    ]);
  });

  test("an imported VPC is unknown, and egress: 'provided' supplies the fact", () => {
    const found = egress({ route: undefined, endpoints: undefined });
    expect([found.answer, found.fix]).toEqual(['unknown', expect.stringContaining("egress: 'provided'")]);
    expect(egress({ endpoints: undefined }).answer).toBe('unknown');
    expect(egress({ route: undefined }).answer).toBe('unknown');
    expect(findingOf(onlySqs({ kind: 'provided' }), 'egress', 'network').answer).toBe('pass');
  });

  test('functions outside a VPC pass', () => {
    expect(findingOf(onlySqs({ kind: 'public' }), 'egress', 'network').answer).toBe('pass');
  });
});

describe("a dead-letter queue matches its queue's type", () => {
  test('a FIFO queue with a standard one fails', () => {
    const facts = healthy({ eventSources: [source({ queue: queue({ fifo: true }) })] });
    expect(messageOf(facts, 'dead-letter-queue', 'App/Incoming')).toMatchInlineSnapshot(`
      "  FAIL dead-letter-queue · App/Incoming
          This is a FIFO queue, but its dead-letter queue App/IncomingDead is a standard queue. SQS requires both queues to be of the same type.
          Fix: use a FIFO dead-letter queue."
    `);
  });

  test("so does a destination's queue, if its dead-letter queue is known", () => {
    const orders = queue({ id: 'App/Orders', deadLetterQueue: deadLetterQueue({ fifo: true }) });
    const to = (destination: typeof orders) =>
      healthy({
        destinations: [{ name: 'o', transport: 'sqs', fifo: false, keyed: false, queue: destination }],
      });
    expect(findingOf(to(orders), 'dead-letter-queue', 'App/Orders').answer).toBe('fail');
    expect(() =>
      findingOf(to({ ...orders, deadLetterQueue: undefined }), 'dead-letter-queue', 'App/Orders'),
    ).toThrow('0 findings');
  });

  test('a type that cannot be read is unknown', () => {
    const facts = healthy({ eventSources: [source({ queue: queue({ deadLetterQueue: undefined }) })] });
    expect(findingOf(facts, 'dead-letter-queue', 'App/Incoming').answer).toBe('unknown');
  });
});

describe('a message has time left in its dead-letter queue', () => {
  const found = (retentionSeconds: number, fifo = false) => {
    const dead = deadLetterQueue({ retentionSeconds, fifo });
    const facts = healthy({ eventSources: [source({ queue: queue({ deadLetterQueue: dead, fifo }) })] });
    return findingOf(facts, 'dead-letter-queue', 'App/Incoming');
  };

  test('a standard dead-letter queue fails unless it outlasts its queue', () => {
    expect(found(4 * 86_400)).toMatchObject({
      answer: 'fail',
      message: expect.stringMatching(/App\/IncomingDead.* 4 days.* 4 days/),
      fix: 'set retentionPeriod: Duration.days(14) on the dead-letter queue',
    });
    expect(found(4 * 86_400 + 1).answer).toBe('pass');
  });

  test('the longest retention passes on both queues', () => {
    const longest = { retentionSeconds: 14 * 86_400 };
    const both = queue({ ...longest, deadLetterQueue: deadLetterQueue(longest) });
    const facts = healthy({ eventSources: [source({ queue: both })] });
    expect(findingOf(facts, 'dead-letter-queue', 'App/Incoming').answer).toBe('pass');
  });

  test('a FIFO queue resets the age when it moves a message', () => {
    expect(found(4 * 86_400, true).answer).toBe('pass');
  });
});

describe('one function per message type', () => {
  test('two for one type fail, and both are named', () => {
    const facts = healthy({
      handlers: [
        { function: 'App/A', consumer: '', messageType: 'order.placed' },
        { function: 'App/B', consumer: '', messageType: 'order.placed' },
      ],
    });
    expect(messageOf(facts, 'handlers', 'order.placed')).toMatchInlineSnapshot(`
      "  FAIL handlers · order.placed
          2 functions handle this type: App/A, App/B. Each function would receive only some of the messages.
          Fix: keep only one of these functions. For two reactions to one event, give each handler a type of its own, and add one job for each with inbox.add. Or give each its own consumer, inbox and queue. If the stack is already deployed, first read docs/guides/change-a-running-stack.md#name-a-consumer-or-a-source."
    `);
  });

  test('two consumers may handle the same type', () => {
    const facts = healthy({
      handlers: [
        { function: 'App/A', consumer: '', messageType: 'order.placed' },
        { function: 'App/B', consumer: 'emails', messageType: 'order.placed' },
      ],
    });
    expect(findingOf(facts, 'handlers', 'order.placed').answer).toBe('pass');
    expect(findingOf(facts, 'handlers', 'order.placed for emails').answer).toBe('pass');
  });
});

describe('a second handler of a type', () => {
  /** The handlers that get a warning. Each has the name of its consumer. */
  function warned(consumers: readonly string[], inboxes: DeploymentFacts['inboxes']): string[] {
    const handlers = [
      ...consumers.map((consumer) => ({ function: consumer || 'default', consumer, messageType: 'booked' })),
      { function: 'remind', consumer: 'jobs', messageType: 'reminder.due' },
    ];
    const facts = healthy({ handlers, inboxes });
    const functions = facts.functions.map((each) => ({ ...each, role: 'producer' as const }));
    return checkDeployment({ ...facts, functions })
      .filter(({ check, answer }) => check === 'handlers' && answer !== 'pass')
      .map(({ answer, subject, fix }) => `${answer} ${subject} ${fix?.includes('one job for each')}`);
  }
  const [main, points] = [inbox({ consumer: '' }), inbox({ consumer: 'points' })];

  test('gets a warning that names two jobs, if no inbox feeds its consumer', () => {
    expect(warned(['', 'points'], [main])).toEqual(['warning points true']);
    expect(warned(['', 'points'], [points])).toEqual(['warning default true']);
    expect(warned(['', 'points'], [main, { ...points, messageTypes: ['paid'] }])).toEqual([
      'warning points true',
    ]);
  });

  test('gets it also if the first one handles jobs', () => {
    expect(warned(['', 'points'], [])).toEqual(['warning points true']);
  });

  test('passes with an inbox of its own, or if both take jobs for a named consumer', () => {
    expect(warned(['', 'points'], [main, points])).toEqual([]);
    expect(warned(['mail', 'points'], [])).toEqual([]);
  });
});

describe('EventBridge can use every KMS key on its path', () => {
  type BusEncryption = DeploymentFacts['destinations'][number]['busEncryption'];
  const bus = (busEncryption: BusEncryption) =>
    healthy({
      destinations: [{ name: 'events', transport: 'eventbridge', fifo: false, keyed: false, busEncryption }],
    });
  const key = (allowsEvents: boolean | undefined) => bus({ keyId: 'App/Key', allowsEvents });

  test('a bus key that locks it out fails', () => {
    expect(messageOf(key(false), 'event-bus-key', 'destination events')).toMatchInlineSnapshot(`
      "  FAIL event-bus-key · destination events
          The bus is encrypted with App/Key, which EventBridge cannot use. EventBridge accepts the events and then drops them.
          Fix: in the key policy, allow kms:DescribeKey, kms:GenerateDataKey and kms:Decrypt for events.amazonaws.com."
    `);
  });

  test('a usable key passes, and an unreadable policy is unknown', () => {
    const answer = (facts: DeploymentFacts) => findingOf(facts, 'event-bus-key', 'destination events').answer;
    expect(answer(key(true))).toBe('pass');
    expect(answer(bus('aws'))).toBe('pass');
    expect(answer(key(undefined))).toBe('unknown');
    expect(answer(bus(undefined))).toBe('unknown');
  });

  const queues = [
    ['kms-managed', undefined, true, 'fail'],
    ['kms-managed', undefined, undefined, 'warning'],
    ['kms-managed', undefined, false, 'pass'],
    ['kms', false, true, 'fail'],
    ['kms', false, undefined, 'warning'],
    ['kms', undefined, true, 'unknown'],
    ['kms', true, true, 'pass'],
    ['sqs', undefined, true, 'pass'],
    [undefined, undefined, true, 'unknown'],
    [undefined, undefined, false, 'pass'],
  ] as const;
  const titleOf = ([encryption, key, rule, answer]: (typeof queues)[number]): string =>
    `an inbox queue with encryption ${said(encryption)}, key allows events ${said(key)}, fed by a rule ${said(rule)}: ${answer}`;
  test.each(queues.map((facts) => [titleOf(facts), facts] as const))(
    '%s',
    (_, [encryption, keyAllowsEvents, fedByEventBridge, answer]) => {
      const facts = healthy({
        inboxes: [inbox({ queue: queue({ encryption, keyAllowsEvents, fedByEventBridge }) })],
      });
      expect(findingOf(facts, 'event-bus-key', 'App/Incoming').answer).toBe(answer);
    },
  );
});

describe('keyed messages need an ordered transport', () => {
  const to = (transport: 'sqs' | 'sqs-fifo' | 'eventbridge' | undefined, keyed: boolean | undefined) =>
    healthy({
      destinations: [
        {
          name: 'd',
          transport: transport === 'eventbridge' ? transport : 'sqs',
          fifo: transport?.endsWith('fifo'),
          keyed,
        },
      ],
    });

  test('a keyed destination on a standard queue fails', () => {
    expect(messageOf(to('sqs', true), 'order', 'destination d')).toMatchInlineSnapshot(`
      "  FAIL order · destination d
          This destination does not preserve order, so its messages may arrive out of order even though they have partition keys.
          Fix: use FIFO end to end, or accept this finding if the handlers tolerate any order. If the stack is already deployed, first read docs/guides/change-a-running-stack.md#switch-to-fifo."
    `);
  });

  const destinations = [
    ['eventbridge', true, 'fail'],
    ['eventbridge', undefined, 'unknown'],
    ['sqs', undefined, 'pass'],
    ['sqs', false, 'pass'],
    ['sqs-fifo', true, 'pass'],
    [undefined, true, 'unknown'],
    [undefined, undefined, 'unknown'],
  ] as const;
  const title = ([transport, keyed, answer]: (typeof destinations)[number]): string =>
    `transport ${said(transport)}, keyed ${said(keyed)}: ${answer}`;
  test.each(destinations.map((facts) => [title(facts), facts] as const))(
    '%s',
    (_, [transport, keyed, answer]) => {
      expect(findingOf(to(transport, keyed), 'order', 'destination d').answer).toBe(answer);
    },
  );
});
