import { Duration, type Stack } from 'aws-cdk-lib';
import { Code } from 'aws-cdk-lib/aws-lambda';
import { type CfnQueue, Queue } from 'aws-cdk-lib/aws-sqs';
import { expect, test } from 'vitest';
import type { InboxProps } from '../../../infra/index.ts';
import { type Data, pagesOf } from '../../support/infra/alarm-evaluator.ts';
import { inbox, type Parts, part, queue, relayboxIn } from '../../support/infra/checked-app.ts';
import { alarmsOf } from '../../support/infra/monitoring-parts.ts';

const monitoring = { notify: 'causes' } as const;
const visibilityTimeout = Duration.minutes(3);

/** When `QueueAge` pages, if the only record of the stack's queue stays in flight for so many minutes. */
function pages(stack: Stack, minutes: number): number[] {
  const [, alarm] = Object.entries(alarmsOf(stack)).find(([id]) => id.includes('QueueAge')) ?? expect.fail();
  const age = (minute: number) => (minute >= 0 && minute <= minutes ? 60 * minute : 0);
  const queues = ['', 'Incoming ', 'RelayboxShopQueue '];
  const data: Data = Object.fromEntries(queues.map((id) => [`${id}ApproximateAgeOfOldestMessage`, age]));
  return pagesOf(alarm, data, 90);
}

test.each<[string, (parts: Parts) => Partial<InboxProps>]>([
  ['a new queue', () => ({ fifo: true })],
  ["the team's queue", (parts) => ({ queue: queue(parts, { fifo: true }, 481) })],
  [
    'a queue without dead letters',
    ({ stack }) => ({ queue: new Queue(stack, 'Incoming', { fifo: true, visibilityTimeout }) }),
  ],
  [
    'a queue whose redrive policy was removed',
    (parts) => {
      const own = queue(parts, { fifo: true });
      (own.node.defaultChild as CfnQueue).redrivePolicy = null;
      return { queue: own };
    },
  ],
  [
    'an imported queue',
    ({ stack }) => ({
      queue: Queue.fromQueueArn(stack, 'Incoming', stack.formatArn({ service: 'sqs', resource: 'in.fifo' })),
      queueFacts: { visibilityTimeout, deadLetterQueue: { maxReceiveCount: 481 } },
    }),
  ],
])('a quiet FIFO inbox on %s pages once, after its third receive has failed', (_, props) => {
  const parts = part();
  relayboxIn(parts, { monitoring, inboxes: [{ source: 'shop', id: 'Shop', ...props(parts) }] });
  expect(pages(parts.stack, 90)).toEqual([8]);
  expect(pages(parts.stack, 6)).toEqual([]);
});

test('a low oldestDueAge neither delays that page, nor pages for a retry that passes', () => {
  const parts = part();
  const own = inbox(queue(parts, { fifo: true }, 481));
  relayboxIn(parts, { ...own, monitoring: { ...monitoring, oldestDueAge: Duration.minutes(2) } });
  expect(pages(parts.stack, 90)).toEqual([8]);
  expect(pages(parts.stack, 6)).toEqual([]);
});

test('a FIFO inbox with five receives leaves the page to its dead letters', () => {
  const parts = part();
  relayboxIn(parts, { monitoring, ...inbox(queue(parts, { fifo: true })) });
  expect(pages(parts.stack, 15)).toEqual([]);
});

test('a consumer may keep a record in flight for up to an hour', () => {
  const parts = part();
  const props = { code: Code.fromInline('//'), queue: queue(parts, { fifo: true }, 481) };
  relayboxIn(parts, { monitoring, inboxes: [] }).addConsumer('Audit', props);
  expect(pages(parts.stack, 90)).toEqual([60]);
});
