/** One service, split over stacks in the ways that companies do. The upgrade's tests also build it with the last release. */
import type * as Cdk from 'aws-cdk-lib';
import type * as Constructs from '../../../infra/index.ts';

type Queue = Cdk.aws_sqs.IQueue;
type Group = Cdk.aws_ec2.ISecurityGroup;

export const HOME = { account: '111111111111', region: 'eu-west-1' };
export const OTHER_ACCOUNT = { ...HOME, account: '222222222222' };
const OTHER_REGION = { ...HOME, region: 'us-east-1' };

/** The stack of each part. Parts with the same name share a stack, and `Parent/Child` is a nested stack. */
export interface Layout {
  readonly vpc: string;
  readonly database: string;
  readonly relaybox: string;
  /** @default - Relaybox's stack */
  readonly producer?: string;
  /** The group of Relaybox's functions and of the producer. @default - groups in their own stacks */
  readonly functionsGroup?: string;
  /** Whether that group lets nothing out. */
  readonly closed?: boolean;
  /** @default - the server creates its group */
  readonly databaseGroup?: string;
  /** @default - the server's port, which only its deployment knows */
  readonly port?: number;
  /** @default 'cluster' */
  readonly server?: 'cluster' | 'instance' | 'proxy';
  /** What the stack `Partner` defines for the relay to publish to. @default - there is no such stack */
  readonly partner?: readonly Target[];
  /** @default - another account */
  readonly partnerEnv?: Cdk.Environment;
}

type Target = 'queue' | 'FIFO queue' | 'queue with a key' | 'topic' | 'bus' | 'imported queue';

const FLAT = { vpc: 'Network', database: 'Data', relaybox: 'Shop' };
const NESTED = { vpc: 'All/Network', database: 'All/Data', relaybox: 'All/Shop' };

export const LAYOUTS = {
  'three stacks': FLAT,
  'three nested stacks': NESTED,
  'a producer in a later stack': { ...FLAT, producer: 'Api' },
  'a producer above a nested Relaybox': { ...NESTED, producer: 'All' },
  'a producer beside a nested Relaybox': { ...NESTED, producer: 'All/Api' },
  'a nested database': { vpc: 'Shop', database: 'Shop/Data', relaybox: 'Shop', functionsGroup: 'Shop' },
  "a group in the database's stack": { ...FLAT, functionsGroup: 'Data' },
  'a group in a stack of its own': { ...FLAT, functionsGroup: 'Groups', closed: true },
  'both groups beside the VPC, with a fixed port': {
    ...FLAT,
    functionsGroup: 'Network',
    databaseGroup: 'Network',
    port: 5432,
  },
  "another account's topic and bus": { ...FLAT, partner: ['topic', 'bus'] },
  "another account's queue, imported by a nested Relaybox": { ...NESTED, partner: ['imported queue'] },
  "another region's queue": { ...FLAT, partner: ['queue'], partnerEnv: OTHER_REGION },
  "another stack's queues": { ...FLAT, partner: ['queue', 'queue with a key'], partnerEnv: HOME },

  'an early group': { ...FLAT, functionsGroup: 'Network' },
  'an early group that is closed': { ...FLAT, functionsGroup: 'Network', closed: true },
  'an early group and an instance': { ...FLAT, functionsGroup: 'Network', server: 'instance' },
  'an early group and a proxy': { ...FLAT, functionsGroup: 'Network', server: 'proxy' },
  "an early group beside the database's": {
    ...FLAT,
    functionsGroup: 'Groups',
    databaseGroup: 'Groups',
    closed: true,
  },
  'an early group in a nested stack': { ...NESTED, functionsGroup: 'All/Network', closed: true },
  'an early group above a nested VPC': { ...FLAT, vpc: 'Network/Inner', functionsGroup: 'Network' },
  'an early group beside a nested VPC': { ...FLAT, vpc: 'Network/Inner', functionsGroup: 'Network/Groups' },
  "a partner's queue": { ...FLAT, partner: ['queue'] },
  "a partner's queues, topic and bus": {
    ...FLAT,
    functionsGroup: 'Network',
    partner: ['FIFO queue', 'queue with a key', 'topic', 'bus'],
  },
} satisfies Record<string, Layout>;

/** Builds a layout with a release's CDK and constructs. */
export function splitService(cdk: typeof Cdk, constructs: typeof Constructs, layout: Layout): Cdk.App {
  const { aws_ec2: ec2, aws_lambda: lambda } = cdk;
  const context = { 'aws:cdk:bundling-stacks': [], 'aws:cdk:disable-asset-staging': true };
  const app = new cdk.App({ context, treeMetadata: false });

  function stackAt(path: string): Cdk.Stack {
    const [name, child] = path.split('/');
    const top = app.node.tryFindChild(name) ?? new cdk.Stack(app, name, { env: HOME });
    if (child === undefined) return top as Cdk.Stack;
    return (top.node.tryFindChild(child) ?? new cdk.NestedStack(top, child)) as Cdk.Stack;
  }

  const vpc = new ec2.Vpc(stackAt(layout.vpc), 'Vpc', { maxAzs: 2, natGateways: 1 }) as Cdk.aws_ec2.IVpc;
  function groupIn(path: string | undefined, id: string): { securityGroups?: Group[] } {
    if (path === undefined) return {};
    const group = new ec2.SecurityGroup(stackAt(path), id, { vpc, allowAllOutbound: !layout.closed });
    if (layout.closed) group.addEgressRule(ec2.Peer.anyIpv4(), ec2.Port.HTTPS);
    return { securityGroups: [group as Group] };
  }

  const serverPlacement = { vpc, ...groupIn(layout.databaseGroup, 'DbGroup') };
  const database = databaseIn(cdk, constructs, stackAt(layout.database), serverPlacement, layout);
  const placement = { vpc, ...groupIn(layout.functionsGroup, 'Functions') };
  const shop = stackAt(layout.relaybox);
  const partner =
    layout.partner && new cdk.Stack(app, 'Partner', { env: layout.partnerEnv ?? OTHER_ACCOUNT });
  const destinations = Object.fromEntries(
    (layout.partner ?? []).map((target, place) => [
      `out${place}`,
      destinationIn(cdk, constructs, { partner: partner as Cdk.Stack, shop }, target),
    ]),
  );
  const relaybox = new constructs.Relaybox(shop, 'Relaybox', {
    source: 'shop',
    database,
    logins: false,
    destinations,
    inboxes: [{ source: 'payments', messageTypes: ['paid'] }],
    ...placement,
  });
  // The CDK writes the policy of another account's queue or topic, but not that of a bus.
  for (const { resource } of Object.values(destinations)) {
    if (!(resource instanceof cdk.aws_events.EventBus)) continue;
    const access = { actions: ['events:PutEvents'], resources: [resource.eventBusArn] };
    const principals = [relaybox.relay.function.grantPrincipal];
    resource.addToResourcePolicy(new cdk.aws_iam.PolicyStatement({ sid: 'Relay', principals, ...access }));
  }
  const code = lambda.Code.fromInline('export const handler = () => {};');
  relaybox.addHandler('Paid', { messageType: 'paid', code });
  const api = { code, handler: 'index.handler', runtime: lambda.Runtime.NODEJS_24_X, ...placement };
  const producer = new lambda.Function(stackAt(layout.producer ?? layout.relaybox), 'Producer', api);
  relaybox.grantProduce(producer, { maxConcurrency: 5, connections: 1 });
  return app;
}

function databaseIn(
  { aws_rds: rds }: typeof Cdk,
  { Database }: typeof Constructs,
  stack: Cdk.Stack,
  placement: { readonly vpc: Cdk.aws_ec2.IVpc },
  { server, port }: Layout,
): Constructs.Database {
  const options = { databaseName: 'app', maxConnections: 500, ...(port && { port }) };
  if (server === 'instance') {
    const engine = rds.DatabaseInstanceEngine.postgres({ version: rds.PostgresEngineVersion.VER_17 });
    return Database.fromInstance(new rds.DatabaseInstance(stack, 'Db', { engine, ...placement }), options);
  }
  const cluster = new rds.DatabaseCluster(stack, 'Db', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_17_7 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    ...placement,
  });
  if (server !== 'proxy') return Database.fromCluster(cluster, options);
  const secret = cluster.secret as Cdk.aws_secretsmanager.ISecret;
  const proxy = cluster.addProxy('Proxy', { vpc: placement.vpc, secrets: [secret] });
  return Database.fromProxy(proxy, { ...options, secret });
}

function destinationIn(
  { aws_events: events, aws_kms: kms, aws_sns: sns, aws_sqs: sqs }: typeof Cdk,
  { Destination }: typeof Constructs,
  { partner, shop }: Record<'partner' | 'shop', Cdk.Stack>,
  target: Target,
): Constructs.Destination {
  const queue = (props: Cdk.aws_sqs.QueueProps): Queue => new sqs.Queue(partner, target, props) as Queue;
  switch (target) {
    case 'queue':
      return Destination.queue(queue({ queueName: 'orders' }));
    case 'FIFO queue':
      return Destination.queue(queue({ queueName: 'orders.fifo' }));
    case 'queue with a key':
      return Destination.queue(
        queue({ queueName: 'secret', encryptionMasterKey: new kms.Key(partner, 'Key') }),
      );
    case 'topic':
      return Destination.topic(new sns.Topic(partner, target, { topicName: 'orders' }), {
        format: 'relaybox',
      });
    case 'bus':
      return Destination.eventBus(new events.EventBus(partner, target, { eventBusName: 'orders' }));
    case 'imported queue': {
      queue({ queueName: 'orders' });
      const arn = `arn:aws:sqs:${partner.region}:${partner.account}:orders`;
      return Destination.queue(sqs.Queue.fromQueueArn(shop, 'Orders', arn));
    }
  }
}
