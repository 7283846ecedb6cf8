/** A function before Relaybox. If it fails after the `INSERT`, its messages are lost. */
import { EventBridgeClient, PutEventsCommand } from '@aws-sdk/client-eventbridge';
import { PublishCommand, SNSClient } from '@aws-sdk/client-sns';
import pg from 'pg';

export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const [events, sns] = [new EventBridgeClient(), new SNSClient()];

export async function handler(order: { orderId: string; region: string }): Promise<void> {
  await pool.query('INSERT INTO orders (id) VALUES ($1)', [order.orderId]);
  const body = JSON.stringify(order);
  const Entries = [
    { EventBusName: process.env.BUS_NAME, Source: 'shop', DetailType: 'OrderPlaced', Detail: body },
  ];
  await events.send(new PutEventsCommand({ Entries }));
  const MessageAttributes = { region: { DataType: 'String', StringValue: order.region } };
  await sns.send(new PublishCommand({ TopicArn: process.env.TOPIC_ARN, Message: body, MessageAttributes }));
}
