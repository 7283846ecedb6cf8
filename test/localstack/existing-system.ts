/** A bus, a topic and their consumers, made with the SDK alone. They know nothing of Relaybox, and never change. */
import {
  CreateEventBusCommand,
  EventBridgeClient,
  PutRuleCommand,
  PutTargetsCommand,
} from '@aws-sdk/client-eventbridge';
import { CreateTopicCommand, SNSClient, SubscribeCommand } from '@aws-sdk/client-sns';
import { CreateQueueCommand, type Message, ReceiveMessageCommand, SQSClient } from '@aws-sdk/client-sqs';
import { localClient, queueAt } from '../../local/stand-ins/sqs.ts';

export const BUS = 'existing-bus';
export const TOPIC = 'existing-topic';

export interface Order {
  readonly orderId: string;
  readonly region: string;
}

/** What a consumer got for one order. `view` is all that it reads. */
interface Seen {
  readonly orderId: string;
  readonly view: unknown;
  readonly fromRelaybox: boolean;
}

const fromRule = {
  expected: (order: Order) => ({ source: 'shop', type: 'OrderPlaced', detail: order }),
  see({ Body }: Message): Seen {
    const event = JSON.parse(Body);
    const { _relaybox, ...detail } = event.detail;
    const view = { source: event.source, type: event['detail-type'], detail };
    return { orderId: detail.orderId, view, fromRelaybox: _relaybox !== undefined };
  },
};

const fromTopic = (raw: boolean) => ({
  expected: (order: Order) => ({ body: JSON.stringify(order), region: order.region }),
  see(message: Message): Seen {
    const { Message: body, MessageAttributes: attributes } = raw
      ? { ...message, Message: message.Body }
      : JSON.parse(message.Body);
    const view = { body, region: attributes.region[raw ? 'StringValue' : 'Value'] };
    return { orderId: JSON.parse(body).orderId, view, fromRelaybox: 'relaybox-id' in attributes };
  },
});

export async function existingSystem(endpoint: string) {
  const settings = localClient(endpoint);
  const [sqs, sns, events] = [
    new SQSClient(settings),
    new SNSClient(settings),
    new EventBridgeClient(settings),
  ];
  await events.send(new CreateEventBusCommand({ Name: BUS }));
  const { TopicArn } = await sns.send(new CreateTopicCommand({ Name: TOPIC }));

  async function consumer(
    QueueName: string,
    region: string,
    { see, expected }: ReturnType<typeof fromTopic>,
  ) {
    await sqs.send(new CreateQueueCommand({ QueueName, Attributes: { VisibilityTimeout: '3600' } }));
    const { url: QueueUrl, arn } = queueAt(endpoint, QueueName);
    // Delivery is at least once, so equal copies count as one.
    const seen = new Map<string, Seen>();
    async function read(): Promise<Seen[]> {
      const receive = { QueueUrl, MaxNumberOfMessages: 10, MessageAttributeNames: ['All'] };
      const { Messages = [] } = await sqs.send(new ReceiveMessageCommand(receive));
      for (const each of Messages.map(see)) seen.set(JSON.stringify(each), each);
      return Messages.length > 0
        ? read()
        : [...seen.values()].sort((a, b) => a.orderId.localeCompare(b.orderId));
    }
    return { arn, region, read, expected };
  }

  const consumers = [];
  for (const region of ['eu', 'us']) {
    const Name = `existing-rule-${region}`;
    const ruled = await consumer(Name, region, fromRule);
    const pattern = { source: ['shop'], 'detail-type': ['OrderPlaced'], detail: { region: [region] } };
    await events.send(new PutRuleCommand({ Name, EventBusName: BUS, EventPattern: JSON.stringify(pattern) }));
    await events.send(
      new PutTargetsCommand({ Rule: Name, EventBusName: BUS, Targets: [{ Id: '1', Arn: ruled.arn }] }),
    );

    const raw = region === 'eu';
    const subscriber = await consumer(`existing-subscriber-${region}`, region, fromTopic(raw));
    const Attributes = {
      FilterPolicy: JSON.stringify({ region: [region] }),
      RawMessageDelivery: String(raw),
    };
    await sns.send(new SubscribeCommand({ TopicArn, Protocol: 'sqs', Endpoint: subscriber.arn, Attributes }));
    consumers.push(ruled, subscriber);
  }
  return { consumers };
}
