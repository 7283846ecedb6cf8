import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { loadAwsServiceSpecSync } from '@aws-cdk/aws-service-spec';
import type * as Cdk from 'aws-cdk-lib';

/** By stack and logical id: a resource's `Type`, and each property that replaces it when it changes. */
export type Stacks = Record<string, Record<string, Record<string, unknown>>>;

/** A template's resources, by logical id. */
export type Resources = Record<string, { Type: string; Properties?: object }>;

/** The settings with which a stack of an earlier release keeps its resources. */
export interface Settings {
  readonly props?: object;
  readonly importedInbox?: object;
  readonly fifoInbox?: object;
  /** Leaves out `fifo: true`. */
  readonly standardQueues?: boolean;
}

/** These hold no data, but others refer to them. A second mapping between one queue and one function is refused. */
const REFERRED_TO = /::(SecurityGroup|VPC|Subnet|EventBus|Topic|Function|EventSourceMapping)$/;

const spec = loadAwsServiceSpecSync();

/** What a change must keep of the stacks that `folder` synthesises. */
export async function statefulResources(folder: string, settings: Settings = {}): Promise<Stacks> {
  const stacks = Object.entries(await templates(folder, settings));
  return Object.fromEntries(stacks.map(([name, resources]) => [name, essentials(resources)]));
}

/** Synthesises users' stacks and the ready-made app, with the sources and the CDK in `folder`. */
export async function templates(folder: string, settings: Settings = {}): Promise<Record<string, Resources>> {
  const cdk: typeof Cdk = createRequire(resolve(folder, 'package.json'))('aws-cdk-lib');
  const load = (file: string) => import(pathToFileURL(resolve(folder, 'infra', file)).href);
  const { readSettings } = await load('context.ts');
  const { RelayboxStack } = await load('stacks/relaybox-stack.ts');
  const { context } = JSON.parse(readFileSync(resolve(folder, 'cdk.json'), 'utf8'));
  const newApp = (own = {}) =>
    new cdk.App({ context: { ...context, 'aws:cdk:bundling-stacks': [], ...own } });

  const queueArn = 'arn:aws:sqs:eu-west-1:123456789012:parcels';
  const usual = [{ source: 'payments' }, { source: 'parcels', queueArn, ...settings.importedInbox }];
  const fifo = settings.standardQueues ? {} : { fifo: true };
  const fifoInboxes = [
    { source: 'pay', consumer: 'audit', ...fifo },
    { source: 'refunds', ...fifo },
    { source: 'pay' },
  ];

  const readyMade = (engine: string, inboxes: readonly object[] = usual): Cdk.Stack => {
    const own = Object.entries({ engine, inboxes, example: true, ...settings.props });
    const app = newApp(Object.fromEntries(own.map(([name, value]) => [`relaybox:${name}`, value])));
    return new RelayboxStack(app, 'Relaybox', { settings: readSettings(app.node) });
  };
  const constructs = await load('index.ts');
  const stacks = {
    construct: usersStack(cdk, constructs, newApp(), settings),
    'app on postgres': readyMade('postgres'),
    'app on sqlserver': readyMade('sqlserver'),
    'construct with FIFO queues': usersStack(
      cdk,
      constructs,
      newApp(),
      { props: { ...settings.props, inboxes: fifoInboxes } },
      { Ledger: fifo },
    ),
    'app with FIFO queues': readyMade('postgres', fifoInboxes),
  };
  return Object.fromEntries(
    Object.entries(stacks).map(([name, stack]) => {
      const assembly = (stack.node.root as Cdk.App).synth({ skipValidation: true });
      return [name, assembly.getStackArtifact(stack.artifactId).template.Resources];
    }),
  );
}

function usersStack(
  { Stack, aws_ec2: ec2, aws_lambda: lambda, aws_secretsmanager: secrets, aws_sqs: sqs }: typeof Cdk,
  { Database, Destination, Relaybox }: typeof import('../../infra/index.ts'),
  app: Cdk.App,
  settings: Settings,
  consumers: Record<string, object> = {},
): Cdk.Stack {
  const stack = new Stack(app, 'Shop');
  const queue = sqs.Queue.fromQueueArn(stack, 'Orders', 'arn:aws:sqs:eu-west-1:123456789012:orders.fifo');
  const vpc = ec2.Vpc.fromVpcAttributes(stack, 'Vpc', {
    vpcId: 'vpc-1',
    availabilityZones: ['a'],
    privateSubnetIds: ['subnet-1'],
  });
  const secret = secrets.Secret.fromSecretNameV2(stack, 'Login', 'login');
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'shop',
    database: Database.fromSecret(secret, { hostname: 'db.internal', databaseName: 'app', vpc }),
    destinations: { orders: Destination.queue(queue) },
    inboxes: [
      { source: 'payments' },
      { source: 'payments', consumer: 'audit' },
      { source: 'shop', queue, ...settings.fifoInbox },
    ],
    ...settings.props,
  });
  const code = lambda.Code.fromInline('export const handler = () => {};');
  relaybox.addHandler('OrderPlaced', { messageType: 'order.placed', code });
  relaybox.addConsumer('Emails', { consumer: 'emails', code });
  for (const [id, props] of Object.entries(consumers))
    relaybox.addConsumer(id, { consumer: id, code, ...props });
  return stack;
}

/** A handler's wake queue had no name in 0.1.0. It holds only wakes, so replacing it loses nothing. */
export function mayBeReplaced(version: string, id: string): boolean {
  return version === '0.1.0' && /(?<!Relay)WakeQueue\w{8}$/.test(id);
}

/** The resources that hold data or that others refer to, with the properties that replace them. */
export function essentials(resources: Resources): Stacks[string] {
  const kept = Object.entries(resources).filter(
    ([, { Type }]) => specOf(Type)?.isStateful || REFERRED_TO.test(Type),
  );
  return identities(Object.fromEntries(kept));
}

/** Every resource but Lambda's versions, with the properties that replace it. */
export function identities(resources: Resources): Stacks[string] {
  const kept = Object.entries(resources).flatMap(([id, { Type, Properties = {} }]) => {
    if (Type === 'AWS::Lambda::Version') return [];
    const replaces = (name: string) => (specOf(Type)?.properties[name]?.causesReplacement ?? 'no') !== 'no';
    return [
      [id, { Type, ...Object.fromEntries(Object.entries(Properties).filter(([name]) => replaces(name))) }],
    ];
  });
  return Object.fromEntries(kept);
}

/** The same for the resources that `essentials` leaves out, such as roles, rules and alarms. */
export function others(resources: Resources): Stacks[string] {
  const essential = essentials(resources);
  return Object.fromEntries(Object.entries(identities(resources)).filter(([id]) => !(id in essential)));
}

function specOf(type: string) {
  return spec.lookup('resource', 'cloudFormationType', 'equals', type)[0];
}
