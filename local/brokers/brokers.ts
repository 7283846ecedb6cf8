import { createHash } from 'node:crypto';
import {
  CreateTopicCommand,
  PublishCommand,
  paginateListSubscriptionsByTopic,
  SetTopicAttributesCommand,
  type SNSClient,
  SubscribeCommand,
  UnsubscribeCommand,
} from '@aws-sdk/client-sns';
import type { SQSEvent } from 'aws-lambda';
import type { App, Channel, Subscription, Target } from '../app.ts';
import type { Cleanup } from '../cleanup.ts';
import type { FunctionHost } from '../processes/host.ts';
import { type LocalQueue, localArn, type Queues } from '../stand-ins/sqs.ts';
import { QueueTrigger } from '../triggers/queue.ts';

/** SQS, SNS and EventBridge, built in or LocalStack's. They outlive a reload, and so do the messages in the queues. */
export interface Brokers {
  /** What the functions call. SNS and SQS share an endpoint. */
  readonly endpoints: { readonly sqs: string; readonly eventBridge: string };
  readonly sqs: Queues;
  readonly sns: SNSClient;
  /** Creates the app's buses and rules. */
  route(wiring: Wiring, app: App): Promise<void>;
  /** Puts an event's JSON on a bus. */
  forward(bus: string, event: string): Promise<void>;
}

/** What connects the brokers to the functions of one deployment. */
export interface Wiring {
  readonly cleanup: Cleanup;
  readonly brokers: Brokers;
  readonly host: FunctionHost;
}

/**
 * Creates what the app declares, or updates what exists. The cleanup removes subscriptions and rules. Queues, topics
 * and buses stay, because other programs may use them.
 */
export async function provision(wiring: Wiring, app: App): Promise<void> {
  const { brokers } = wiring;
  for (const { name, attributes = {} } of app.queues) await brokers.sqs.putQueue(name, attributes);
  for (const topic of app.topics) await putTopic(brokers.sns, topic);
  for (const subscription of app.subscriptions) await subscribe(wiring, subscription);
  await brokers.route(wiring, app);
}

/** Hands an event's JSON to a target. `hops` counts the buses that have forwarded it. */
export async function deliver(
  { brokers, host }: Wiring,
  target: Target,
  event: string,
  hops = 0,
): Promise<unknown> {
  const input = target.input?.(event) ?? event;
  switch (target.kind) {
    case 'queue':
      return await brokers.sqs.send(target.name, input, target.groupId);
    case 'topic':
      return await brokers.sns.send(
        new PublishCommand({ TopicArn: localArn('sns', target.name), Message: input }),
      );
    case 'bus':
      // AWS forwards an event from bus to bus only once.
      return hops === 0 && (await brokers.forward(target.name, event));
    case 'function':
      return await host.invoke(target.name, JSON.parse(input));
  }
}

const HIDDEN_PREFIX = 'relaybox-local-';

export function isHiddenQueue(name: string): boolean {
  return name.startsWith(HIDDEN_PREFIX);
}

/**
 * A queue that stands in for a function, because the brokers cannot invoke ours. Its name depends only on `owner`, so
 * the next start finds it again.
 */
export async function hiddenQueue(
  { cleanup, brokers }: Wiring,
  owner: string,
  receive: (body: string) => Promise<unknown>,
): Promise<LocalQueue> {
  const name = `${HIDDEN_PREFIX}${createHash('sha256').update(owner).digest('hex').slice(0, 16)}`;
  await brokers.sqs.putQueue(name, {});
  const invoke = async (_: string, event: unknown): Promise<void> => {
    // The host reports a function's failure.
    for (const { body } of (event as SQSEvent).Records) await receive(body).catch(() => undefined);
  };
  const queue = brokers.sqs.queue(name);
  const endpoint = brokers.endpoints.sqs;
  const trigger = new QueueTrigger({ host: { invoke }, functionName: owner, queue, endpoint });
  cleanup.defer(() => trigger.stop());
  return queue;
}

async function putTopic(sns: SNSClient, { name, attributes = {} }: Channel): Promise<void> {
  const { FifoTopic, ...changeable } = attributes;
  const { TopicArn } = await sns.send(
    new CreateTopicCommand({ Name: name, Attributes: FifoTopic ? { FifoTopic } : {} }),
  );
  for (const [AttributeName, AttributeValue] of Object.entries(changeable))
    await sns.send(new SetTopicAttributesCommand({ TopicArn, AttributeName, AttributeValue }));
}

async function subscribe(wiring: Wiring, { topic, target, attributes }: Subscription): Promise<void> {
  const { sqs, sns } = wiring.brokers;
  const TopicArn = localArn('sns', topic);
  const invoke = (body: string) => {
    const source = { EventSource: 'aws:sns', EventVersion: '1.0', EventSubscriptionArn: `${TopicArn}:local` };
    return wiring.host.invoke(target.name, { Records: [{ ...source, Sns: JSON.parse(body) }] });
  };
  const { arn: Endpoint } =
    target.kind === 'queue'
      ? sqs.queue(target.name)
      : await hiddenQueue(wiring, `${topic}/${target.name}`, async (body) => await invoke(body));
  // A run that was killed has left its subscription, and SNS refuses another with different attributes.
  await unsubscribe(sns, TopicArn, Endpoint);
  await sns.send(new SubscribeCommand({ TopicArn, Protocol: 'sqs', Endpoint, Attributes: attributes }));
  // LocalStack may have been stopped first.
  wiring.cleanup.defer(() => unsubscribe(sns, TopicArn, Endpoint).catch(() => undefined));
}

async function unsubscribe(client: SNSClient, TopicArn: string, endpoint: string): Promise<void> {
  for await (const { Subscriptions = [] } of paginateListSubscriptionsByTopic({ client }, { TopicArn })) {
    for (const { Endpoint, SubscriptionArn } of Subscriptions)
      if (Endpoint === endpoint) await client.send(new UnsubscribeCommand({ SubscriptionArn }));
  }
}
