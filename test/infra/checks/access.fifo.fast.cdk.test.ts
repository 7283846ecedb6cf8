import { aws_events as events, aws_sqs as sqs, aws_events_targets as targets } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { Destination } from '../../../infra/index.ts';
import { findings } from '../../support/infra/findings.ts';

/** The findings of a service that publishes keyed messages to a bus, whose rule feeds this FIFO queue. */
function withRuleTo(queueOf: (inbox: sqs.IQueue) => sqs.IQueue): string[] {
  let eventBus: events.EventBus;
  return findings(
    (stack) => {
      eventBus = new events.EventBus(stack, 'Bus');
      const destinations = { events: Destination.eventBus(eventBus, { keyed: true }) };
      return { destinations, inboxes: [{ source: 'orders', fifo: true }] };
    },
    ({ ingests }, stack) => {
      const target = new targets.SqsQueue(queueOf(ingests[0].queue), { messageGroupId: 'orders' });
      new events.Rule(stack, 'Feed', { eventBus, eventPattern: { source: ['orders'] }, targets: [target] });
    },
  );
}

const onDeduplication = (found: string[]) => found.filter((each) => each.includes('deduplication'));

test.each([
  ['that Relaybox creates', (inbox) => inbox],
  ["of the team's own", ({ stack }) => new sqs.Queue(stack, 'Own', { fifo: true })],
])('a rule that targets a FIFO queue %s fails once', (_, queueOf) => {
  expect(onDeduplication(withRuleTo(queueOf))).toEqual([
    expect.stringMatching(/^FAIL delivery · App\/Feed → .*standard queue.*contentBasedDeduplication = true/s),
  ]);
});

test('the advised override ends the failure', () => {
  const found = withRuleTo((queue) => {
    (queue.node.defaultChild as sqs.CfnQueue).contentBasedDeduplication = true;
    return queue;
  });
  expect(onDeduplication(found)).toEqual([]);
});

test('the advice for order does not put a FIFO queue behind a bus', () => {
  const advice = withRuleTo((inbox) => inbox).find((each) => each.startsWith('FAIL order'));
  expect(advice).toContain('replace the bus with a FIFO topic or a FIFO queue');
});
