/** One service's stack before and after a change, and what CloudFormation would do to get from one to the other. */
import { isDeepStrictEqual } from 'node:util';
import {
  App,
  aws_ec2 as ec2,
  aws_lambda as lambda,
  Stack,
  type StackProps,
  aws_secretsmanager as secrets,
  aws_sns as sns,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import {
  type ConsumerProps,
  Database,
  Destination,
  type HandlerProps,
  Relaybox,
  type RelayboxProps,
  type SecretDatabaseOptions,
  type TopicDestinationOptions,
} from '../../../infra/index.ts';
import { Resolver } from '../../../local/assembly/resolver.ts';
import { essentials, type Resources } from '../../releases/stacks.ts';
import { inline as code } from './inline.ts';

/** How a stack differs from one with the defaults. */
export interface Change {
  readonly stack?: StackProps;
  readonly vpc?: ec2.VpcProps;
  readonly database?: (stack: Stack) => Partial<SecretDatabaseOptions>;
  readonly props?: (stack: Stack) => Partial<RelayboxProps>;
  readonly topic?: TopicDestinationOptions;
  readonly handler?: Partial<HandlerProps>;
  readonly consumer?: Partial<ConsumerProps>;
  readonly more?: (parts: { relaybox: Relaybox; api: lambda.Function; secret: secrets.ISecret }) => unknown;
}

/** The resources with their values resolved. Throws if the template has a cycle, or a check fails. */
export function synthesise(change: Change, { port, ca }: { port: number; ca: string }): Resources {
  const stack = new Stack(
    new App({ context: { 'aws:cdk:disable-asset-staging': true } }),
    'Shop',
    change.stack,
  );
  const vpc = new ec2.Vpc(stack, 'Vpc', { natGateways: 1, ...change.vpc }) as ec2.IVpc;
  const secret = new secrets.Secret(stack, 'Master') as secrets.ISecret;
  const address = { hostname: '127.0.0.1', port, databaseName: 'app', ca, resourceId: 'db-1' };
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'shop',
    database: Database.fromSecret(secret, { ...address, vpc, ...change.database?.(stack) }),
    tables: { schema: 'relaybox' },
    destinations: {
      orders: Destination.topic(
        new sns.Topic(stack, 'Orders', { fifo: true }),
        change.topic ?? { format: 'relaybox' },
      ),
    },
    inboxes: [{ source: 'payments', messageTypes: ['order.paid'] }],
    ...change.props?.(stack),
  });
  relaybox.addHandler('Paid', { messageType: 'order.paid', code, ...change.handler });
  relaybox.addConsumer('Emails', { code, ...change.consumer });
  const runtime = lambda.Runtime.NODEJS_24_X;
  const api = new lambda.Function(stack, 'Api', { code, runtime, handler: 'index.handler', vpc });
  relaybox.grantProduce(api);
  change.more?.({ relaybox, api, secret });
  return resolved(Template.fromStack(stack));
}

function resolved(template: Template): Resources {
  // These are the zones that the CDK assumes for a stack with an `env`, until it has looked them up.
  const json = JSON.parse(JSON.stringify(template).replaceAll('{"Fn::GetAZs":""}', '["dummy1a","dummy1b"]'));
  const ids = Object.keys(json.Resources);
  const resolver = new Resolver([{ ...json, name: 'Shop' }], { sqsUrl: 'http://127.0.0.1', shared: false });
  return Object.fromEntries(
    resolver
      .resources()
      .map(({ type, properties }, place) => [ids[place], { Type: type, Properties: properties }]),
  );
}

/** The properties of the resource whose logical id is `name` and a hash. */
export function propertiesOf(resources: Resources, name: string) {
  const found = Object.entries(resources).find(([id]) => id.slice(0, -8) === name);
  if (found === undefined) throw new Error(`The stack has no ${name}`);
  return Object(found[1].Properties);
}

/** The queues that an update deletes, and the resources with data or dependants that it replaces. */
export function lost(before: Resources, after: Resources): string[] {
  const kept = essentials(after);
  return Object.entries(essentials(before))
    .filter(([id, old]) =>
      id in kept ? !isDeepStrictEqual(kept[id], old) : old['Type'] === 'AWS::SQS::Queue',
    )
    .map(([id]) => id.slice(0, -8));
}

/** Whether an update publishes a version of the migrate function. Only that runs the migration. */
export function publishesVersion(before: Resources, after: Resources): boolean {
  return Object.entries(after).some(
    ([id, resource]) => resource.Type === 'AWS::Lambda::Version' && !isDeepStrictEqual(before[id], resource),
  );
}
