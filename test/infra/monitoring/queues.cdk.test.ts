import { Duration, type Stack } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { Code } from 'aws-cdk-lib/aws-lambda';
import { Topic } from 'aws-cdk-lib/aws-sns';
import { Queue } from 'aws-cdk-lib/aws-sqs';
import { expect, test } from 'vitest';
import type { InboxProps } from '../../../infra/index.ts';
import { type Data, pagesOf } from '../../support/infra/alarm-evaluator.ts';
import { inbox, type Parts, part, queue, relayboxIn } from '../../support/infra/checked-app.ts';
import { alarmsOf } from '../../support/infra/monitoring-parts.ts';

const monitoring = {};
const visibilityTimeout = Duration.minutes(3);

const QUEUES = ['', 'Incoming ', 'RelayboxShopQueue '];

function onQueue(metrics: Data): Data {
  const entries = Object.entries(metrics);
  return Object.fromEntries(QUEUES.flatMap((id) => entries.map(([name, series]) => [id + name, series])));
}

/** When the alarms on the stack's only queue page. */
function pagesFor(stack: Stack, data: Data): string[] {
  return Object.entries(alarmsOf(stack)).flatMap(([id, alarm]) => {
    const name = /QueueAge|NotStored/.exec(id)?.[0];
    return name ? pagesOf(alarm, data, 90).map((minute) => `${name} ${minute}`) : [];
  });
}

/** The same, if the queue's only record stays in flight for so many minutes. */
function pages(stack: Stack, minutes: number): string[] {
  const isHeld = (minute: number) => minute >= 0 && minute <= minutes;
  const data = onQueue({
    ApproximateAgeOfOldestMessage: (minute) => (isHeld(minute) ? 60 * minute : 0),
    ApproximateNumberOfMessagesNotVisible: (minute) => Number(isHeld(minute)),
    NumberOfMessagesDeleted: (minute) => Number(minute === minutes + 1),
  });
  return pagesFor(stack, data);
}

test.each<[string, (parts: Parts) => Partial<InboxProps>]>([
  ['a new standard queue', () => ({})],
  ['a new FIFO queue', () => ({ fifo: true })],
  ["the team's queue", (parts) => ({ queue: queue(parts, { fifo: true }, 481) })],
  [
    'a queue without dead letters',
    ({ stack }) => ({ queue: new Queue(stack, 'Incoming', { fifo: true, visibilityTimeout }) }),
  ],
  [
    'an imported queue',
    ({ stack }) => ({
      queue: Queue.fromQueueArn(stack, 'Incoming', stack.formatArn({ service: 'sqs', resource: 'in.fifo' })),
      queueFacts: { visibilityTimeout, deadLetterQueue: { maxReceiveCount: 481 } },
    }),
  ],
])('a quiet inbox on %s pages once for a record that keeps failing, and not for two retries', (_, props) => {
  const parts = part();
  const acceptedFindings = [
    { check: 'receive-count', reason: 'Some of these have no dead letters' } as const,
  ];
  relayboxIn(parts, {
    monitoring,
    acceptedFindings,
    inboxes: [{ source: 'shop', id: 'Shop', ...props(parts) }],
  });
  expect(pages(parts.stack, 90)).toEqual(['NotStored 10']);
  expect(pages(parts.stack, 6)).toEqual([]);
});

test('a low oldestDueAge neither delays that page, nor pages for a retry that passes', () => {
  const parts = part();
  const own = inbox(queue(parts, { fifo: true }, 481));
  relayboxIn(parts, { ...own, monitoring: { ...monitoring, oldestDueAge: Duration.minutes(2) } });
  expect(pages(parts.stack, 90)).toEqual(['NotStored 10']);
  expect(pages(parts.stack, 6)).toEqual([]);
});

test('a record that is refused only every ten minutes pages, although others pass', () => {
  const parts = part();
  relayboxIn(parts, {
    monitoring,
    inboxes: [{ source: 'shop', id: 'Shop', timeout: Duration.seconds(100) }],
  });
  const data = {
    ...onQueue({ ApproximateNumberOfMessagesNotVisible: () => 10, NumberOfMessagesDeleted: () => 600 }),
    NotStored: (minute: number) => Number(minute >= 0 && minute % 10 === 0),
  };
  expect(pagesFor(parts.stack, data)).toEqual(['NotStored 30']);
});

test.each([100, 900])('an ingest with a timeout of %i s pages soon if nothing passes', (seconds) => {
  const parts = part();
  const timeout = Duration.seconds(seconds);
  relayboxIn(parts, { monitoring, inboxes: [{ source: 'shop', id: 'Shop', timeout }] });
  expect(pages(parts.stack, 90)).toEqual(['NotStored 15']);
  expect(pages(parts.stack, 11)).toEqual([]);
});

test("an inbox's dead letters wait while its NotStored is on", () => {
  const parts = part();
  const alarmTopic = new Topic(parts.stack, 'Alarms');
  relayboxIn(parts, { monitoring, alarmTopic, inboxes: [{ source: 'shop', id: 'Shop' }] });
  const composites = Template.fromStack(parts.stack).findResources('AWS::CloudWatch::CompositeAlarm');
  const [, notice] =
    Object.entries(composites).find(([id]) => id.includes('DeadLettersShop')) ?? expect.fail();
  expect(notice['Properties'].ActionsSuppressor['Fn::GetAtt'][0]).toContain('NotStoredShop');
});

test('a consumer may keep a record in flight for up to an hour', () => {
  const parts = part();
  const props = { code: Code.fromInline('//'), queue: queue(parts, { fifo: true }, 481) };
  relayboxIn(parts, { monitoring, inboxes: [] }).addConsumer('Audit', props);
  expect(pages(parts.stack, 90)).toEqual(['QueueAge 60']);
});
