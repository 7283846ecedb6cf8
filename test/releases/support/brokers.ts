import { CreateTopicCommand, SNSClient, SubscribeCommand } from '@aws-sdk/client-sns';
import { SQSClient } from '@aws-sdk/client-sqs';
import { startEventBridge } from '../../../local/stand-ins/eventbridge.ts';
import { type LocalQueue, localAws, localClient, startSqs } from '../../../local/stand-ins/sqs.ts';
import { deleteRecords, receiveRecords } from '../../../shared/host/records.ts';

export type Brokers = Awaited<ReturnType<typeof startBrokers>>;

/** A queue, a FIFO queue, and a bus and a topic that each deliver to a queue of their own. All are on loopback. */
export async function startBrokers() {
  const sqs = await startSqs();
  const queues = {
    standard: await sqs.createQueue('standard', { visibilitySeconds: 5 }),
    fifo: await sqs.createQueue('ordered', { fifo: true, visibilitySeconds: 5 }),
    bus: await sqs.createQueue('events', { visibilitySeconds: 5 }),
    topic: await sqs.createQueue('notifications', { visibilitySeconds: 5 }),
  };
  const deliver = (event: string) => sqs.send(queues.bus.name, event);
  const rule = { bus: 'default', name: 'all', pattern: { source: ['shop'] }, deliver };
  const bridge = await startEventBridge({ buses: [], rules: [rule] });
  const [client, sns] = [new SQSClient(localClient(sqs.endpoint)), new SNSClient(localClient(sqs.endpoint))];
  const { TopicArn } = await sns.send(new CreateTopicCommand({ Name: 'orders' }));
  await sns.send(new SubscribeCommand({ TopicArn, Protocol: 'sqs', Endpoint: queues.topic.arn }));
  return {
    queues,
    /** For RELAYBOX_DESTINATIONS, under the names of `queues`. */
    destinations: {
      standard: { type: 'sqs', url: queues.standard.url },
      fifo: { type: 'sqs', url: queues.fifo.url },
      bus: { type: 'eventbridge', bus: 'default' },
      topic: { type: 'sns', topicArn: TopicArn },
    },
    environment: {
      AWS_ENDPOINT_URL_SQS: sqs.endpoint,
      AWS_ENDPOINT_URL_SNS: sqs.endpoint,
      AWS_ENDPOINT_URL_EVENTBRIDGE: bridge.endpoint,
      AWS_REGION: localAws.region,
      AWS_ACCESS_KEY_ID: 'local',
      AWS_SECRET_ACCESS_KEY: 'local',
    },
    receive: (queue: LocalQueue) => receiveRecords(client, queue, 0, new AbortController().signal),
    remove: (queue: LocalQueue, records: Parameters<typeof deleteRecords>[2]) =>
      deleteRecords(client, queue.url, records),
    depth: sqs.depth,
    async stop() {
      client.destroy();
      sns.destroy();
      await Promise.all([bridge.stop(), sqs.stop()]);
    },
  };
}
