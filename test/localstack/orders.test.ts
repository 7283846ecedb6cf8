import { GetQueueAttributesCommand, SQSClient } from '@aws-sdk/client-sqs';
import type { SQSRecord } from 'aws-lambda';
import pg from 'pg';
import { expect, inject, it, onTestFinished, vi } from 'vitest';
import type { App, Subscription } from '../../local/app.ts';
import { connectLocalStack } from '../../local/brokers/localstack.ts';
import { Cleanup } from '../../local/cleanup.ts';
import { openDatabase, runSqlFiles } from '../../local/database/database.ts';
import { exampleApp, exampleTables } from '../../local/example.ts';
import { deploy } from '../../local/running/system.ts';
import { localArn, localClient, queueAt } from '../../local/stand-ins/sqs.ts';
import { State } from '../../shared/message/message.ts';
import { local } from '../support/local.ts';
import { oldestNode } from '../support/oldest-node.ts';

// This starts the command line and every function.
process.execPath = oldestNode();

const ORDERS = 12;
const endpoint = inject('localstack');
const sqs = new SQSClient(localClient(endpoint));
vi.stubEnv('RELAYBOX_LOCAL_POSTGRES_URL', inject('postgresUrl'));

/** The example's two consumers: the function that reads the queue, and the table that gets a row for each order. */
const invoices = { functionName: 'inbox-ingest', table: 'invoices' };
const emails = { functionName: 'email-on-order-placed', table: 'emails' };
type Consumers = Readonly<Record<string, typeof invoices>>;

it('handles each order once through EventBridge', async () => {
  const { child, ended, says } = local(['--localstack', endpoint, '--port', '0', '--json']);
  const { http, database, eventBridge } = JSON.parse((await says(/^\{"http".*\}$/m))[0]);
  expect(eventBridge).toBe(endpoint);
  await expectEachOrderHandledOnce(http, database, { invoicing: invoices, emails });
  child.kill('SIGINT');
  expect(await ended).toBe(0);
});

it.each(['orders', 'orders.fifo'])('handles each order once through the queue %s', async (name) => {
  await runExample({ type: 'sqs', url: queueAt(endpoint, name).url }, { [name]: invoices });
});

it.each(['', '.fifo'])('handles each order once through the topic orders%s', async (suffix) => {
  const topic = `orders${suffix}`;
  const [raw, wrapped] = [`raw${suffix}`, `wrapped${suffix}`];
  const FilterPolicy = JSON.stringify({ 'relaybox-type': ['order.placed'] });
  const subscription = (name: string): Subscription => ({
    topic,
    target: { kind: 'queue', name },
    attributes: { FilterPolicy, RawMessageDelivery: String(name === raw) },
  });
  await runExample(
    { type: 'sns', topicArn: localArn('sns', topic) },
    { [raw]: invoices, [wrapped]: emails },
    {
      topics: [{ name: topic, attributes: suffix ? { FifoTopic: 'true' } : {} }],
      subscriptions: [raw, wrapped].map(subscription),
    },
  );
});

/** Runs the example with another destination in place of its bus. Every record is delivered twice. */
async function runExample(destination: object, consumers: Consumers, more: Partial<App> = {}): Promise<void> {
  const cleanup = new Cleanup();
  onTestFinished(() => cleanup.run());
  const databaseUrl = await openDatabase(cleanup);
  await runSqlFiles(databaseUrl, 'postgres', [exampleTables('postgres')]);
  const example = exampleApp(endpoint);
  const RELAYBOX_DESTINATIONS = JSON.stringify({ events: destination });
  const queues = Object.keys(consumers);
  const app: App = {
    ...example,
    functions: example.functions.map((spec) => ({
      ...spec,
      cold: true,
      env: { ...spec.env, RELAYBOX_DESTINATIONS },
    })),
    queues: [
      ...example.queues,
      ...queues.map((name) => ({ name, attributes: name.endsWith('.fifo') ? { FifoQueue: 'true' } : {} })),
    ],
    rules: [],
    pollers: [
      ...example.pollers.filter(({ queue }) => queue.endsWith('-wake')),
      ...Object.entries(consumers).map(([queue, { functionName }]) => ({ queue, functionName })),
    ],
    ...more,
  };
  let repeated = 0;
  const repeat = ({ attributes }: SQSRecord) => attributes.ApproximateReceiveCount === '1' && ++repeated > 0;
  const deliveries = Object.fromEntries(queues.map((name) => [name, { repeat }]));
  const platform = { ...(await connectLocalStack(cleanup, endpoint)), databaseUrl };
  const { http } = await deploy(cleanup, platform, app, { deliveries });
  await expectEachOrderHandledOnce(http.url, databaseUrl, consumers);
  expect(repeated).toBeGreaterThan(0);
}

async function expectEachOrderHandledOnce(
  http: string,
  database: string,
  consumers: Consumers,
): Promise<void> {
  for (let amountCents = 1; amountCents <= ORDERS; amountCents++) {
    const body = JSON.stringify({ customer: 'ada', item: 'lamp', amountCents });
    expect((await fetch(`${http}/orders`, { method: 'POST', body })).status).toBe(201);
  }
  const column = async (text: string) => {
    const client = new pg.Client({ connectionString: database });
    await client.connect();
    return (await client.query({ text, rowMode: 'array' }).finally(() => client.end())).rows.flat();
  };
  const orders = await column('SELECT id FROM orders ORDER BY 1');
  expect(orders).toHaveLength(ORDERS);
  const unfinished = `SELECT id FROM inbox_messages WHERE message_type = 'order.placed' AND state < ${State.Processed}`;
  for (const [queue, { table }] of Object.entries(consumers)) {
    await expect.poll(() => column(`SELECT DISTINCT order_id FROM ${table} ORDER BY 1`)).toEqual(orders);
    // A duplicate may still be on its way.
    await expect.poll(() => messagesIn(queue)).toBe(0);
    await expect.poll(() => column(unfinished)).toEqual([]);
    expect(await column(`SELECT order_id FROM ${table} ORDER BY 1`)).toEqual(orders);
  }
}

async function messagesIn(queue: string): Promise<number> {
  const { Attributes = {} } = await sqs.send(
    new GetQueueAttributesCommand({
      QueueUrl: queueAt(endpoint, queue).url,
      AttributeNames: ['ApproximateNumberOfMessages', 'ApproximateNumberOfMessagesNotVisible'],
    }),
  );
  return Object.values(Attributes).reduce((sum, count) => sum + Number(count), 0);
}
