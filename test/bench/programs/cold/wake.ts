import { SendMessageCommand, SQSClient } from '@aws-sdk/client-sqs';

const sqs = new SQSClient();

/** On Lambda no worker listens, so every producer must wake one. */
export async function wake(): Promise<void> {
  const QueueUrl = process.env['RELAYBOX_WAKE_QUEUE_URL'];
  await sqs.send(new SendMessageCommand({ QueueUrl, MessageBody: '{}' }));
}
