import { fileURLToPath } from 'node:url';
import { type App, Aws, CfnOutput, Duration, aws_sns as sns, aws_sqs as sqs } from 'aws-cdk-lib';
import { RetentionDays } from 'aws-cdk-lib/aws-logs';
import { SqsSubscription } from 'aws-cdk-lib/aws-sns-subscriptions';
import { createFunction } from '../../../infra/constructs/worker.ts';
import { readSettings } from '../../../infra/context.ts';
import { RelayboxStack } from '../../../infra/stacks/relaybox-stack.ts';

/** The trial's stack with a topic in the plain format, a queue that subscribes to one region, and a producer. */
export function trialWithFilter(app: App): RelayboxStack {
  const settings = readSettings(app.node);
  const topicName = `${settings.stackName}-announcements`;
  const arn = `arn:${Aws.PARTITION}:sns:${Aws.REGION}:${Aws.ACCOUNT_ID}:${topicName}`;
  const announcements = { arn, format: 'plain', keyed: true, encryption: 'none' } as const;
  const stack = new RelayboxStack(app, settings.stackName, {
    settings: {
      ...settings,
      destinations: { announcements },
      acceptedFindings: [{ check: 'order', reason: 'The key only fills an attribute' }],
    },
  });

  const queue = new sqs.Queue(stack, 'European');
  const filterPolicy = { region: sns.SubscriptionFilter.stringFilter({ allowlist: ['eu'] }) };
  const topic = new sns.Topic(stack, 'Announcements', { topicName });
  topic.addSubscription(new SqsSubscription(queue, { rawMessageDelivery: true, filterPolicy }));

  const announce = createFunction(stack, 'Announce', {
    entry: fileURLToPath(new URL('announce.ts', import.meta.url)),
    common: { network: stack.relaybox.network, logs: { retention: RetentionDays.ONE_DAY }, tracing: false },
    role: 'producer',
    description: 'Relaybox test: adds the messages that it is given',
    timeout: Duration.seconds(30),
  });
  stack.relaybox.grantProduce(announce, { maxConcurrency: 1, connections: 1 });
  new CfnOutput(stack, 'AnnounceFunction', { value: announce.functionName });
  new CfnOutput(stack, 'EuropeanQueueUrl', { value: queue.queueUrl });
  return stack;
}
