import {
  App,
  CfnOutput,
  type CfnResource,
  Duration,
  aws_ec2 as ec2,
  aws_kms as kms,
  aws_lambda as lambda,
  aws_rds as rds,
  Stack,
  type aws_secretsmanager as secrets,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { Match, Template } from 'aws-cdk-lib/assertions';
import type { IConstruct } from 'constructs';
import { describe, expect, test } from 'vitest';
import { flatten } from '../../../infra/facts/template.ts';
import {
  Database,
  Destination,
  type ExternalFunctionProps,
  Relaybox,
  type RelayboxProps,
} from '../../../infra/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { answerOn, databaseIn, env, findings, newStack } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { type Statement, statementsByRole } from '../../support/infra/secured-app.ts';

type Kind = ExternalFunctionProps['kind'];
type Setup = (stack: Stack) => Partial<RelayboxProps>;
const KINDS = ['producer', 'consumer'] as const;

/** One function of each kind in the stack, and one in another tool. The handlers come last. */
function sideBySide(setup: Setup, { handlers = true } = {}) {
  const stack = new Stack(new App({ context: { '@aws-cdk/aws-iam:minimizePolicies': true } }), 'App');
  const given = setup(stack);
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'orders',
    database: given.database ?? databaseIn(stack),
    destinations: { orders: Destination.queue(new sqs.Queue(stack, 'Orders'), { format: 'plain' }) },
    inboxes: [{ source: 'payments', messageTypes: ['paid'] }],
    logins: false,
    ...given,
  });
  const externals = {
    producer: relaybox.addExternalFunction('Api', { kind: 'producer', maxConcurrency: 2, connections: 1 }),
    consumer: relaybox.addExternalFunction('Invoices', {
      kind: 'consumer',
      maxConcurrency: 2,
      connections: 3,
    }),
  };
  const runtime = lambda.Runtime.NODEJS_24_X;
  const producer = new lambda.Function(stack, 'Producer', { code, handler: 'index.handler', runtime });
  relaybox.grantProduce(producer);
  const own = { producer, consumer: relaybox.addConsumer('Consumer', { code, parallelism: 3 }).function };
  if (handlers) {
    relaybox.addHandler('Paid', { messageType: 'paid', code });
    const wakeQueue = new sqs.Queue(stack, 'Wakes', { visibilityTimeout: Duration.minutes(7) });
    relaybox.addHandler('Refunded', { messageType: 'refunded', code, wakeQueue });
  }
  new CfnOutput(stack, 'Api', { value: stack.toJsonString(externals.producer.environment) });

  const template = Template.fromStack(stack);
  const idOf = ({ node }: IConstruct) => stack.getLogicalId(node.defaultChild as CfnResource);
  const propsOf = (construct: IConstruct) => template.toJSON()['Resources'][idOf(construct)].Properties;
  return {
    template,
    relaybox,
    propsOf,
    variables: (kind: Kind) => stack.resolve(externals[kind].environment),
    rights: (kind: Kind) => rightsIn(propsOf(externals[kind].policy).PolicyDocument.Statement),
    ownVariables: (kind: Kind) => propsOf(own[kind]).Environment.Variables,
    ownRights: (kind: Kind) =>
      rightsIn(statementsByRole(template).get(propsOf(own[kind]).Role['Fn::GetAtt'][0]) ?? []),
  };
}

/** Each action with each of its resources. */
function rightsIn(statements: readonly Statement[]): string[] {
  const rights = statements.flatMap(({ Action, Resource }) =>
    [Action].flat().flatMap((action) => [Resource].flat().map((each) => `${action} ${flatten(each)}`)),
  );
  return [...new Set(rights)].sort();
}

function clusterIn(stack: Stack): rds.DatabaseCluster {
  return new rds.DatabaseCluster(stack, 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_16_6 }),
    vpc: new ec2.Vpc(stack, 'Vpc', { maxAzs: 2, natGateways: 1 }) as ec2.IVpc,
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    iamAuthentication: true,
  });
}

function proxyIn(stack: Stack, iamAuth: boolean): Database {
  const cluster = clusterIn(stack);
  const { vpc } = cluster;
  const secret = cluster.secret as secrets.ISecret;
  const proxy = cluster.addProxy('Proxy', { vpc, secrets: [secret], iamAuth });
  return Database.fromProxy(proxy, { databaseName: 'app', vpc, secret });
}

const QUEUE_ARN = 'arn:aws:sqs:eu-west-1:111111111111:wakes';

describe.each<[string, Setup]>([
  ['the defaults', () => ({})],
  ['logins', () => ({ logins: {} })],
  [
    'IAM logins',
    (stack) => ({
      database: Database.fromCluster(clusterIn(stack), { databaseName: 'app' }),
      logins: { iam: true },
    }),
  ],
  ['logins behind a proxy', (stack) => ({ database: proxyIn(stack, false), logins: {} })],
  ['IAM logins behind a proxy', (stack) => ({ database: proxyIn(stack, true), logins: { iam: true } })],
  [
    'an imported wake queue',
    (stack) => ({ relay: { wakeQueue: sqs.Queue.fromQueueArn(stack, 'RelayWakes', QUEUE_ARN) } }),
  ],
  [
    "a wake queue with a customer's key",
    (stack) => {
      const props = { encryption: sqs.QueueEncryption.KMS, visibilityTimeout: Duration.minutes(6) };
      return { relay: { wakeQueue: new sqs.Queue(stack, 'RelayWakes', props) } };
    },
  ],
  [
    'names of its own, sleep and shared tables',
    () => ({
      serviceName: 'shop',
      tables: { schema: 'relaybox', outboxTable: 'outgoing', inboxTable: 'incoming' },
      sleep: true,
      acceptedFindings: [{ check: 'shared-tables', reason: 'On purpose' }],
    }),
  ],
])('with %s', (_, setup) => {
  test('an external function gets the variables and the rights of its twin in the stack', () => {
    const app = sideBySide(setup);
    for (const kind of KINDS) {
      expect(app.variables(kind)).toEqual(app.ownVariables(kind));
      // The other tool owns the function's logs, network interfaces and queue.
      const ofRelaybox = app.ownRights(kind).filter((right) => !/^(logs|ec2):|ConsumerQueue/.test(right));
      expect(app.rights(kind)).toEqual(ofRelaybox);
    }
  });
});

test("with logins and a customer's key, each kind may read its own secret and send wakes, and no more", () => {
  const app = sideBySide((stack) => ({ logins: { encryptionKey: new kms.Key(stack, 'Key') as kms.IKey } }), {
    handlers: false,
  });
  for (const kind of KINDS) {
    expect(app.rights(kind)).toEqual([
      expect.stringMatching(/^kms:Decrypt \S*Key\w+\.Arn/),
      expect.stringMatching(new RegExp(`^secretsmanager:GetSecretValue \\S*Logins${kind}`)),
      expect.stringMatching(/^sqs:GetQueueAttributes \S*RelayWake/),
      expect.stringMatching(/^sqs:GetQueueUrl \S*RelayWake/),
      expect.stringMatching(/^sqs:SendMessage \S*RelayWake/),
    ]);
  }
  const viaSecretsManager = { StringEquals: { 'kms:ViaService': Match.anyValue() } };
  app.template.allResourcesProperties('AWS::IAM::ManagedPolicy', {
    PolicyDocument: {
      Statement: Match.arrayWith([Match.objectLike({ Action: 'kms:Decrypt', Condition: viaSecretsManager })]),
    },
  });
});

test("a wake queue in another account admits the policy's account", () => {
  const stack = newStack();
  const other = new Stack(stack.node.root, 'Other', { env: { ...env, account: '222222222222' } });
  const props = { queueName: 'wakes', visibilityTimeout: Duration.minutes(6) };
  const relay = { wakeQueue: new sqs.Queue(other, 'Wakes', props) };
  const relaybox = new Relaybox(stack, 'Relaybox', { source: 'orders', database: databaseIn(stack), relay });
  relaybox.addExternalFunction('Api', { kind: 'producer' });
  const policies = Template.fromStack(other).findResources('AWS::SQS::QueuePolicy');
  expect(JSON.stringify(policies)).toContain(`${env.account}:root`);
});

test('the migration creates the login of a kind that only another tool deploys', () => {
  const stack = newStack();
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'orders',
    database: databaseIn(stack),
    logins: { tables: ['invoices'] },
  });
  relaybox.addExternalFunction('Invoices', { kind: 'consumer' });
  const functions = Object.values(Template.fromStack(stack).findResources('AWS::Lambda::Function'));
  const logins = functions.flatMap((fn) => fn['Properties'].Environment?.Variables.RELAYBOX_LOGINS ?? []);
  expect(JSON.parse(flatten(logins[0]))).toContainEqual(
    expect.objectContaining({ for: ['consumer'], tables: ['invoices'] }),
  );
});

test('the variables survive as JSON in an output, with later handlers and the plain format', () => {
  const app = sideBySide(() => ({}));
  const variables = JSON.parse(flatten(app.template.toJSON()['Outputs'].Api.Value));
  expect(Object.keys(JSON.parse(variables.RELAYBOX_INBOX_WAKE_QUEUES).queues)).toHaveLength(1);
  expect(JSON.parse(variables.RELAYBOX_INBOX_WAKE_QUEUE_URLS)).toHaveProperty(['refunded']);
  expect(JSON.parse(variables.RELAYBOX_DESTINATION_LIMITS).orders.format).toBe('plain');
});

test('a function with a service name of its own still belongs to the deployment', () => {
  const stack = newStack();
  const relaybox = new Relaybox(stack, 'Relaybox', { source: 'orders', database: databaseIn(stack) });
  const { environment } = relaybox.addExternalFunction('Invoices', { kind: 'consumer' });
  const resolved = Object.entries(environment).map(([name, value]) => [name, flatten(stack.resolve(value))]);
  const settings = readSettings({ ...Object.fromEntries(resolved), POWERTOOLS_SERVICE_NAME: 'invoices' });
  expect(settings).toMatchObject({ source: 'orders', serviceName: relaybox.serviceName });
});

describe('the checks', () => {
  const checked = (props: ExternalFunctionProps) =>
    findings(
      (stack) => ({ database: databaseIn(stack, { maxConnections: 400 }) }),
      (relaybox) => relaybox.addExternalFunction('Api', props),
    );

  test.each(KINDS)("count a %s's connections", (kind) => {
    const fitting = checked({ kind, maxConcurrency: 10, connections: 2 });
    expect(fitting.join('\n')).toContain('Api: 10 × 2 = 20');
    expect(fitting.filter((finding) => !finding.startsWith('PASS'))).toEqual([]);
    expect(checked({ kind, maxConcurrency: 200, connections: 2 })).toContainEqual(
      expect.stringMatching(/^FAIL connections.*addExternalFunction/s),
    );
  });

  test('count a consumer with the default parallelism', () => {
    expect(checked({ kind: 'consumer', maxConcurrency: 10 }).join('\n')).toContain('Api: 10 × 4 = 40');
  });

  test.each(KINDS)('say that they cannot count a %s without maxConcurrency', (kind) => {
    expect(answerOn(checked({ kind, connections: 1 }), 'connections · App/Relaybox/Api')).toBe('UNKNOWN');
  });

  test('count it for another construct on the same server', () => {
    const found = findings(
      (stack) => ({ database: databaseIn(stack, { maxConnections: 400 }) }),
      ({ network: { database } }, stack) =>
        new Relaybox(stack, 'Other', { source: 'billing', database }).addExternalFunction('Api', {
          kind: 'producer',
          maxConcurrency: 305,
          connections: 1,
        }),
    );
    expect(answerOn(found, 'connections')).toBe('FAIL');
  });
});

test.each<[object, RegExp]>([
  [{ kind: 'handler' }, /Api: kind must be one of producer, consumer/],
  [{ kind: 'consumer', connections: 101 }, /connections must be a whole number from 1 to 100/],
  [{ kind: 'producer', maxConcurrency: 0 }, /maxConcurrency must be a whole number/],
  [{ kind: 'consumer', source: 'orders' }, /source is unknown/],
])('%j is refused', (props, error) => {
  const stack = newStack();
  const relaybox = new Relaybox(stack, 'Relaybox', { source: 'orders', database: databaseIn(stack) });
  expect(() => relaybox.addExternalFunction('Api', props as ExternalFunctionProps)).toThrow(error);
});
