/** Follows "From a direct SDK call" in docs/guides/migrate.md, in and back, under traffic. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  App,
  Duration,
  aws_ec2 as ec2,
  aws_events as events,
  aws_lambda as lambda,
  aws_rds as rds,
  Stack,
  aws_sns as sns,
} from 'aws-cdk-lib';
import { expect, inject, it, onTestFinished, vi } from 'vitest';
import { Database, Destination, handlerCode, Relaybox } from '../../infra/index.ts';
import { Cleanup } from '../../local/cleanup.ts';
import { openDatabase, query } from '../../local/database/database.ts';
import { localArn, localAws } from '../../local/stand-ins/sqs.ts';
import { cli } from '../support/cli.ts';
import { local } from '../support/local.ts';
import { scratchFolder } from '../support/scratch.ts';
import { BUS, existingSystem, type Order, TOPIC } from './existing-system.ts';

const endpoint = inject('localstack');

it('the consumers of a running system notice neither the way in nor the way back', async () => {
  const cleanup = new Cleanup();
  onTestFinished(() => cleanup.run());
  vi.stubEnv('RELAYBOX_LOCAL_POSTGRES_URL', inject('postgresUrl'));
  const database = await openDatabase(cleanup);
  await query('postgres', database, 'CREATE TABLE orders (id text PRIMARY KEY)');
  const system = await existingSystem(endpoint);
  const directCall = await loadDirectCall(database);
  const relaybox = (...args: string[]) => cli([...args, '--url', database, '--json']);
  const pending = async () => {
    const { lanes } = (await relaybox('status')).json() as { lanes: Record<string, { count: number }>[] };
    const states = ['due', 'waiting', 'parked', 'failed'];
    return lanes.flatMap((lane) => states.map((state) => lane[state].count)).reduce((a, b) => a + b, 0);
  };

  const traffic = startTraffic(directCall);
  await traffic.run(directCall);

  // Deploy Relaybox, and replace the call. Old and new instances run side by side for a while.
  const flags = ['--localstack', endpoint, '--url', database, '--no-watch', '--port', '0', '--json'];
  const deployed = local(['--app', synthesise(database), ...flags]);
  const { http } = JSON.parse((await deployed.says(/^\{"http".*\}$/m))[0]);
  const withOutbox = async (order: Order) => {
    const answer = await fetch(`${http}/invoke/PlaceOrder`, { method: 'POST', body: JSON.stringify(order) });
    expect(answer.status, await answer.text()).toBe(200);
    relayed.add(order.orderId);
  };
  const relayed = new Set<string>();
  await traffic.run(directCall, withOutbox);
  await traffic.run(withOutbox);

  // The relay is behind when the function goes back, so the wait in the second step has something to wait for.
  expect((await relaybox('pause', '--destination', 'events', '--reason', 'behind')).code).toBe(0);
  await traffic.run(directCall, withOutbox);
  await traffic.run(directCall);
  expect(await pending()).toBeGreaterThan(0);
  expect((await relaybox('resume', '--destination', 'events')).code).toBe(0);
  await expect.poll(pending).toBe(0);
  deployed.child.kill('SIGINT');
  expect(await deployed.ended).toBe(0);
  await traffic.run(directCall);

  const orders = await traffic.stop();
  expect(await query('postgres', database, 'SELECT id FROM orders')).toHaveLength(orders.length);
  for (const consumer of system.consumers) {
    const wanted = orders.filter(({ region }) => region === consumer.region);
    await expect.poll(async () => (await consumer.read()).length).toBeGreaterThanOrEqual(wanted.length);
    const seen = await consumer.read();
    expect(seen.map(({ view }) => view)).toEqual(wanted.map(consumer.expected));
    const marked = seen.filter(({ fromRelaybox }) => fromRelaybox).map(({ orderId }) => orderId);
    expect(marked).toEqual(wanted.map(({ orderId }) => orderId).filter((id) => relayed.has(id)));
    expect(marked).not.toEqual([]);
  }
});

type Version = (order: Order) => Promise<void>;

/** Places one order after another until it is stopped. The deployed versions take turns, two orders each. */
function startTraffic(first: Version) {
  const orders: Order[] = [];
  let versions = [first];
  let stopped = false;
  const running = (async () => {
    for (let n = 0; !stopped; n++) {
      const order = { orderId: `order-${String(n).padStart(5, '0')}`, region: n % 2 ? 'us' : 'eu' };
      await versions[Math.floor(n / 2) % versions.length](order);
      orders.push(order);
      await sleep(200);
    }
  })();
  const stop = () => {
    stopped = true;
    return running.then(() => orders);
  };
  onTestFinished(() => void stop().catch(() => undefined));
  return {
    stop,
    /** Deploys these versions, and waits until each has placed an order in each region. */
    async run(...deployed: Version[]) {
      versions = deployed;
      const until = orders.length + 5;
      while (orders.length < until) await Promise.race([running, sleep(50)]);
    },
  };
}

/** The function as it was, with the variables that its own deployment gave it. */
async function loadDirectCall(DATABASE_URL: string): Promise<Version> {
  const variables = {
    DATABASE_URL,
    BUS_NAME: BUS,
    TOPIC_ARN: localArn('sns', TOPIC),
    AWS_ENDPOINT_URL: endpoint,
    AWS_ENDPOINT_URL_SNS: endpoint,
    AWS_ENDPOINT_URL_EVENTBRIDGE: endpoint,
    AWS_REGION: localAws.region,
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
  };
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  const { handler, pool } = await import('./adoption/direct-call.ts');
  onTestFinished(() => pool.end());
  return handler;
}

/** A stack with the new version of the function, and the construct. The bus and the topic are not its own. */
function synthesise(DATABASE_URL: string): string {
  const app = new App({ outdir: scratchFolder() });
  const stack = new Stack(app, 'Adopting');
  const vpc = new ec2.Vpc(stack, 'Vpc', { natGateways: 1, maxAzs: 2 });
  const cluster = new rds.DatabaseCluster(stack, 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_16_6 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    vpc,
  });
  const bus = events.EventBus.fromEventBusArn(stack, 'Bus', localArn('events', `event-bus/${BUS}`));
  const topic = sns.Topic.fromTopicArn(stack, 'Topic', localArn('sns', TOPIC));
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'shop',
    database: Database.fromCluster(cluster, { databaseName: 'app' }),
    logins: true,
    destinations: {
      events: Destination.eventBus(bus, { format: 'plain', keyed: false }),
      notifications: Destination.topic(topic, { format: 'plain', keyed: false }),
    },
    alarmTopic: new sns.Topic(stack, 'Alarms'),
  });
  const placeOrder = new lambda.Function(stack, 'PlaceOrder', {
    code: handlerCode('test/localstack/adoption/with-outbox.ts'),
    handler: 'index.handler',
    runtime: lambda.Runtime.NODEJS_24_X,
    timeout: Duration.seconds(120),
    environment: { DATABASE_URL },
    vpc,
  });
  relaybox.grantProduce(placeOrder, { maxConcurrency: 10, connections: 1 });
  return app.synth().directory;
}
