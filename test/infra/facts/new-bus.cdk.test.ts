import { CfnParameter, aws_events as events, aws_eventsv2 as eventsv2, Fn, Lazy, Stack } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { Destination } from '../../../infra/index.ts';
import { answerOn, env, findings } from '../../support/infra/findings.ts';

const newBus = (stack: Stack) => new eventsv2.CfnEventBus(stack, 'New', { name: 'events' });
const NEW_ARN = 'arn:aws:events:eu-west-1:111111111111:event-busv2/events/a';

test.each<[string, string, (stack: Stack) => string]>([
  ['its attribute', 'FAIL', (stack) => newBus(stack).attrEventBusArn],
  ['another stack', 'FAIL', (stack) => newBus(new Stack(stack.node.root, 'Buses', { env })).attrEventBusArn],
  ['Fn.getAtt', 'FAIL', (stack) => Fn.getAtt(newBus(stack).logicalId, 'EventBusArn').toString()],
  ['a lazy value', 'FAIL', () => Lazy.string({ produce: () => NEW_ARN })],
  [
    'a parameter, which may be classic',
    'PASS',
    (stack) => newBus(stack) && new CfnParameter(stack, 'Arn').valueAsString,
  ],
])('the new kind of bus, with its ARN from %s, gets a %s', (_, answer, arnOf) => {
  const found = findings((stack) => {
    const bus = events.EventBus.fromEventBusArn(stack, 'Bus', arnOf(stack));
    return { destinations: { events: Destination.eventBus(bus) } };
  });
  expect(answerOn(found, 'destinations · destination events')).toBe(answer);
  expect(found.join().includes('AWS::EventsV2')).toBe(answer === 'FAIL');
});
