import { randomUUID } from 'node:crypto';
import { CreateTopicCommand, SNSClient, SubscribeCommand } from '@aws-sdk/client-sns';
import { ReceiveMessageCommand, SQSClient } from '@aws-sdk/client-sqs';
import { type LocalQueue, type LocalSqs, localAws } from '../../local/stand-ins/sqs.ts';
import { toRecord } from '../../shared/host/records.ts';

/** Makes the SDK sign requests with made-up credentials, for the local brokers. */
export function useLocalCredentials(): void {
  Object.assign(process.env, {
    AWS_REGION: localAws.region,
    AWS_ACCESS_KEY_ID: 'local',
    AWS_SECRET_ACCESS_KEY: 'local',
  });
}

/** Creates a topic with one subscribed queue. `filter` is the subscription's policy on attributes, as JSON. */
export async function subscribedTopic(sqs: LocalSqs, { fifo = false, raw = false, filter = '' } = {}) {
  const sns = new SNSClient({ endpoint: sqs.endpoint });
  const queue = await sqs.createQueue(randomUUID(), { fifo });
  const { TopicArn: topicArn = '' } = await sns.send(
    new CreateTopicCommand({ Name: queue.name, Attributes: fifo ? { FifoTopic: 'true' } : {} }),
  );
  await sns.send(
    new SubscribeCommand({
      TopicArn: topicArn,
      Protocol: 'sqs',
      Endpoint: queue.arn,
      Attributes: { RawMessageDelivery: String(raw), ...(filter && { FilterPolicy: filter }) },
    }),
  );
  sns.destroy();
  return { topicArn, queue };
}

/** Receives one batch in the form that Lambda passes to a function. */
export async function receiveRecords(sqs: LocalSqs, queue: LocalQueue) {
  const client = new SQSClient({ endpoint: sqs.endpoint });
  const { Messages: messages = [] } = await client.send(
    new ReceiveMessageCommand({
      QueueUrl: queue.url,
      MaxNumberOfMessages: 10,
      WaitTimeSeconds: 10,
      MessageAttributeNames: ['All'],
      MessageSystemAttributeNames: ['All'],
    }),
  );
  client.destroy();
  return messages.map((message) => toRecord(message, queue));
}
