import { CfnResource, Reference, Tokenization } from 'aws-cdk-lib';
import type { IEventBus } from 'aws-cdk-lib/aws-events';
import { flatten, type Templates } from './template.ts';

/** Whether the bus's ARN is that of an `AWS::EventsV2::EventBus`, as far as the synth can see. */
export function isNewBus(templates: Templates, { eventBusArn, stack }: IEventBus): boolean {
  const targets = Tokenization.reverseString(eventBusArn)
    .tokens.filter(Reference.isReference)
    .map(({ target }) => target)
    .filter(CfnResource.isCfnResource);
  // A lazy value, or `Fn.getAtt`, shows its target only once it is resolved.
  const resolved = flatten(stack.resolve(eventBusArn));
  const isNamed = (bus: CfnResource): boolean =>
    bus.stack === stack && new RegExp(`<${stack.resolve(bus.logicalId)}[.>]`).test(resolved);
  return (
    resolved.includes(':event-busv2/') ||
    templates.all('EventsV2::EventBus').some(({ cfn }) => targets.includes(cfn) || isNamed(cfn))
  );
}
