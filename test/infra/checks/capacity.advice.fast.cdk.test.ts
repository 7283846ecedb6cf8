/** Each test follows a finding's advice, and checks that the finding is gone. */
import {
  Duration,
  type Stack,
  aws_sns as sns,
  aws_sqs as sqs,
  aws_sns_subscriptions as subscriptions,
} from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { Destination } from '../../../infra/index.ts';
import { answerOn, databaseIn, findings } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { failuresOf, service } from '../../support/infra/services.ts';

const timeout = Duration.minutes(15);
const longHandler = { messageType: 'report.due', code, timeout };
const OVERLAP = 'its timeout of 900 s lets 15 sweeps overlap';

const withHandler = (props: object) =>
  findings(
    (stack) => ({ database: databaseIn(stack, { maxConnections: 50 }) }),
    (relaybox) => relaybox.addHandler('Report', { ...longHandler, parallelism: 4, ...props }),
  );

test('the refusal of a long handler names its timeout and sweepInterval', () => {
  const refusal = withHandler({}).find((each) => each.startsWith('FAIL connections'));
  expect(refusal).toContain('17 × 5 = 85');
  expect(refusal).toContain(`${OVERLAP}, so raise sweepInterval or lower timeout`);
  const cured = withHandler({ sweepInterval: timeout });
  expect(cured.find((each) => each.startsWith('PASS connections'))).toContain('3 × 5 = 15');
  expect(answerOn(withHandler({ timeout: Duration.minutes(2) }), 'connections')).toBe('PASS');
});

test.each([
  ['relay', 'sweepInterval'],
  ['maintenance', 'interval'],
])('the refusal of a long %s names its %s', (part, prop) => {
  const found = (props: object) =>
    findings((stack) => ({
      database: databaseIn(stack, { maxConnections: 30 }),
      destinations: { orders: Destination.queue(new sqs.Queue(stack, 'Orders')) },
      [part]: { timeout, ...props },
    }));
  expect(found({}).join()).toContain(`${OVERLAP}, so raise ${prop} or lower timeout`);
  expect(answerOn(found({ [prop]: timeout }), 'connections')).toBe('PASS');
});

test('a refusal blames no sweeps if a reservation decides the count', () => {
  const found = withHandler({ reservedConcurrentExecutions: 20 });
  expect(answerOn(found, 'connections')).toBe('FAIL');
  expect(found.join()).not.toContain(OVERLAP);
});

test('a reservation that is too small for overlapping sweeps names them', () => {
  const reserved = { reservedConcurrentExecutions: 3 };
  expect(withHandler(reserved).find((each) => each.startsWith('WARNING reserved'))).toContain(OVERLAP);
  expect(answerOn(withHandler({ ...reserved, sweepInterval: timeout }), 'reserved-concurrency')).toBe('PASS');
});

test('the failure of a shared server names a long handler', () => {
  const problems = (props: object) =>
    failuresOf('connections', (app) => {
      for (const databaseName of ['orders', 'billing']) {
        const relaybox = service(app, databaseName, (stack) => ({
          database: databaseIn(stack, { databaseName, maxConnections: 200 }),
        }));
        relaybox.addHandler('Report', { ...longHandler, ...props });
      }
    });
  expect(problems({}).join()).toContain(OVERLAP);
  expect(problems({ sweepInterval: timeout })).toEqual([]);
});

test('too many destinations get the advice of a topic, which reaches the same queues', () => {
  const queuesIn = (stack: Stack) =>
    Array.from({ length: 30 }, (_, n) => new sqs.Queue(stack, `Partner${n}`));
  const refusal = findings((stack) => ({
    destinations: Object.fromEntries(
      queuesIn(stack).map((queue) => [queue.node.id, Destination.queue(queue)]),
    ),
  })).find((each) => each.startsWith('FAIL limits'));
  expect(refusal).toContain('one topic or bus');
  expect(refusal).not.toContain('two Relaybox constructs');

  const cured = findings((stack) => {
    const topic = new sns.Topic(stack, 'Partners');
    for (const queue of queuesIn(stack)) topic.addSubscription(new subscriptions.SqsSubscription(queue));
    return { destinations: { partners: Destination.topic(topic, { format: 'relaybox' }) } };
  });
  expect(answerOn(cured, 'limits')).toBe('PASS');
});
