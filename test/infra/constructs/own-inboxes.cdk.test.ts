import { Template } from 'aws-cdk-lib/assertions';
import type { CfnQueue } from 'aws-cdk-lib/aws-sqs';
import { expect, test } from 'vitest';
import { flatten } from '../../../infra/facts/template.ts';
import { Destination, type RelayboxProps } from '../../../infra/index.ts';
import { part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';

const source = 'orders-service';

function build(props: Partial<RelayboxProps>) {
  const parts = part();
  const relaybox = relayboxIn(parts, { inboxes: [], ...props });
  return { ...parts, relaybox, ids: relaybox.ingests.map(({ node }) => node.id) };
}

test('Destination.inbox() makes a retained FIFO queue in high-throughput mode, from the relay to ingest', () => {
  const orders = Destination.inbox({ consumer: 'billing', batchSize: 5, onFailedKey: 'skip' });
  const { stack, relaybox, ids } = build({ destinations: { orders } });
  expect(ids).toEqual(['Inbox-orders']);
  expect(relaybox.ingests[0]).toMatchObject({ source, consumer: 'billing', deadLetterQueue: { fifo: true } });
  expect(synthProblems({ stack })).toBe('');

  const template = Template.fromStack(stack);
  const queue = stack.resolve(stack.getLogicalId(relaybox.ingests[0]?.queue.node.defaultChild as CfnQueue));
  expect(template.toJSON()['Resources'][queue]).toMatchObject({
    DeletionPolicy: 'Retain',
    Properties: {
      FifoQueue: true,
      DeduplicationScope: 'messageGroup',
      FifoThroughputLimit: 'perMessageGroupId',
    },
  });
  template.hasResourceProperties('AWS::Lambda::EventSourceMapping', {
    EventSourceArn: { 'Fn::GetAtt': [queue, 'Arn'] },
    BatchSize: 5,
  });
  const settings = Object.values(template.findResources('AWS::Lambda::Function'))
    .map(({ Properties }) => Properties.Environment?.Variables?.RELAYBOX_DESTINATIONS)
    .find(Boolean);
  expect(JSON.parse(flatten(settings))).toEqual({
    orders: { type: 'sqs', url: `<${queue}>`, fifo: true, onFailedKey: 'skip' },
  });
});

test('each destination keeps its queue when another is added before it', () => {
  const destinations = { refunds: Destination.inbox(), orders: Destination.inbox() };
  expect(build({ destinations }).ids).toEqual(['Inbox-refunds', 'Inbox-orders']);
});

test('a matching entry of inboxes describes the same inbox, and keeps its id', () => {
  const inboxes = [{ source, fifo: true, messageTypes: ['order.placed'] }];
  const { relaybox, ids } = build({ inboxes, destinations: { orders: Destination.inbox() } });
  expect(ids).toEqual(build({ inboxes }).ids);
  expect(relaybox.ingests[0]?.messageTypes).toEqual(['order.placed']);
});

test.each([
  [{ source, fifo: true }, 1],
  [{ source, fifo: false }, 2],
  [{ source, consumer: 'audit' }, 2],
  [{ source: 'payments' }, 2],
])('beside the entry %j, the stack has %i inboxes', (entry, count) => {
  expect(build({ inboxes: [entry], destinations: { orders: Destination.inbox() } }).ids).toHaveLength(count);
});

test('a standard inbox, which may be deployed, never becomes the FIFO inbox', () => {
  const destinations = { orders: Destination.inbox() };
  expect(() => build({ inboxes: [{ source }], destinations })).toThrow('set `fifo: false`');

  const deployed = build({ inboxes: [{ source }] }).ids;
  const kept = build({ inboxes: [{ source, fifo: false }], destinations }).ids;
  expect(kept).toEqual([...deployed, 'Inbox-orders']);
});

test('a switch to FIFO keeps both inboxes when the destination is added', () => {
  const inboxes = [{ source }, { source, fifo: true }];
  const { ids } = build({ inboxes, destinations: { orders: Destination.inbox() } });
  expect(ids).toEqual(build({ inboxes }).ids);
});

test('an option that does not suit its queue is refused', () => {
  expect(() => Destination.inbox({ batchSize: 11 })).toThrow(/batchSize.*10/);
  expect(() => Destination.inbox({ fifo: false } as never)).toThrow('takes no `fifo`');
});
