import { rootCertificates } from 'node:tls';
import {
  type App,
  aws_ec2 as ec2,
  Fn,
  Lazy,
  aws_rds as rds,
  Stack,
  Stage,
  aws_secretsmanager as secrets,
  aws_ssm as ssm,
} from 'aws-cdk-lib';
import type { Construct } from 'constructs';
import { describe, expect, test, vi } from 'vitest';
import { Database, Engine, type SecretDatabaseOptions } from '../../../infra/index.ts';
import { imported, type Parts } from '../../support/infra/checked-app.ts';
import { databaseIn, env } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { type Build, failuresOf, problemsOf, service } from '../../support/infra/services.ts';

const failures = (build: (app: App) => unknown): string[] => failuresOf('shared-tables', build);

/** The failures of two services, each in a stage of its own. The first stage that fails stops the synth. */
function between(first: Build, second: Build = first, secondEnv = env): string[] {
  return failures((app) => {
    service(new Stage(app, 'One', { env }), 'Orders', first);
    service(new Stage(app, 'Two', { env: secondEnv }), 'Billing', second);
  });
}

function at(options: (stack: Stack) => Partial<SecretDatabaseOptions>): Build {
  return (stack) => ({ database: databaseIn(stack, options(stack)) });
}

function clusterIn(stack: Stack): { cluster: rds.DatabaseCluster; vpc: ec2.IVpc } {
  const vpc = new ec2.Vpc(stack, 'Vpc', { maxAzs: 2, natGateways: 1 }) as ec2.IVpc;
  const engine = rds.DatabaseClusterEngine.auroraPostgres({
    version: rds.AuroraPostgresEngineVersion.VER_17_7,
  });
  const writer = rds.ClusterInstance.serverlessV2('Writer');
  return { cluster: new rds.DatabaseCluster(stack, 'Cluster', { engine, vpc, writer }), vpc };
}

const on = (cluster: rds.DatabaseCluster): ReturnType<Build> => ({
  database: Database.fromCluster(cluster as rds.IDatabaseCluster, { databaseName: 'app' }),
});

describe('two deployments on the same tables', () => {
  test('both fail with a finding that names them, their lanes and the fix', () => {
    const found = failures((app) => {
      for (const name of ['Orders', 'Billing']) {
        const relaybox = service(app, name, () => ({ serviceName: `${name}-live` }));
        relaybox.addHandler('Paid', { messageTypes: ['paid', name], consumer: 'mail', code });
      }
    });
    expect(found).toHaveLength(2);
    expect(found[0]).toMatchInlineSnapshot(`
      "FAIL shared-tables · Billing/Relaybox
          Orders/Relaybox (source "orders", service name "Orders-live") and Billing/Relaybox (source "billing", service name "Billing-live") both serve the destination "events" and the message type "paid" of the consumer "mail" in the schema "relaybox" of the database "app". Each will take the other's messages, and publish or handle them as its own.
          Fix: give each service and stage its own schema (tables: { schema }) or its own database (databaseName). If both should handle every message of a type, it is enough to give one a consumer name (consumer), on its inbox and its handlers. On a deployed inbox, also set id to its present construct id, so that it keeps its queue. If the tables already hold messages, first read docs/guides/several-services.md#shared-tables. If the sharing is intended, accept this finding in both constructs."
    `);
  });

  test('two stages of one service differ by their generated names', () => {
    const found = between(() => ({ source: 'shop' }));
    expect(found).toEqual([
      expect.stringContaining('Two/Billing/Relaybox (source "shop", service name "Two'),
    ]);
  });

  test.each([
    [Engine.POSTGRES, { schema: 'relaybox', outboxTable: 'outbox_messages' }],
    [Engine.SQLSERVER, { schema: 'relaybox', outboxTable: 'OutboxMessages' }],
  ])('default names match the same names spelled out: %o', (engine, tables) => {
    const database = at(() => ({ engine }));
    expect(between(database, (stack) => ({ ...database(stack), tables }))).toHaveLength(1);
  });

  test('a cluster is the same server through its proxy', () => {
    const found = failures((app) => {
      const { cluster, vpc } = clusterIn(new Stack(app, 'Data', { env }));
      const secret = cluster.secret as secrets.ISecret;
      const proxy = cluster.addProxy('Proxy', { vpc, secrets: [secret] }) as rds.IDatabaseProxy;
      service(app, 'Orders', () => on(cluster));
      service(app, 'Billing', () => ({
        database: Database.fromProxy(proxy, { databaseName: 'app', secret, vpc }),
      }));
    });
    expect(found).toHaveLength(2);
  });

  test.each<[string, (stack: Stack) => string]>([
    ['an export', () => Fn.importValue('host')],
    ['an SSM parameter', (stack) => ssm.StringParameter.valueForStringParameter(stack, '/db/host')],
    ['a dynamic reference', () => '{{resolve:ssm:/db/host}}'],
    ['a lookup that has not run', (stack) => ssm.StringParameter.valueFromLookup(stack, '/db/host')],
  ])('%s is one server within an account, and not across accounts', (_, hostname) => {
    const database = at((stack) => ({ hostname: hostname(stack) }));
    expect(between(database)).not.toEqual([]);
    expect(between(database, database, { ...env, account: '222222222222' })).toEqual([]);
  });

  test("a host name in two VPCs is one server only if it is a provider's", () => {
    const inOwnVpc = (hostname: string): Build =>
      at((stack) => ({ hostname, vpc: new ec2.Vpc(stack, 'Vpc', { maxAzs: 2 }) as ec2.IVpc }));
    expect(between(inOwnVpc('db.internal'))).toEqual([]);
    expect(between(inOwnVpc('db.abc.eu-west-1.rds.amazonaws.com'))).toHaveLength(1);
    const inOneVpc = at((stack) => ({ hostname: 'db.internal', vpc: imported({ stack } as Parts) }));
    expect(between(inOneVpc)).toHaveLength(1);
  });
});

describe('stacks without an account that read one export', () => {
  const exported = at(() => ({ hostname: Fn.importValue('host') }));
  const twoIn = (scope: Construct, regions: string[] = []): void => {
    for (const [place, name] of ['Dev', 'Prod'].entries())
      service(scope, name, exported, regions[place] ? { env: { region: regions[place] } } : {});
  };

  test('only get a warning, because each can go to another account', () => {
    const warning = expect.stringMatching(/^WARNING .*give each its env instead/s);
    expect(problemsOf('shared-tables', twoIn)).toEqual([warning, warning]);
  });

  test('fail in one stage', () => {
    expect(failures((app) => twoIn(new Stage(app, 'Live')))).toHaveLength(2);
  });

  test('get no finding in different regions', () => {
    expect(problemsOf('shared-tables', (app) => twoIn(app, ['eu-west-1', 'us-east-1']))).toEqual([]);
  });
});

describe('no finding', () => {
  test('for a private host name in VPCs that the CDK has yet to look up', () => {
    const inVpc = (vpcName: string): Build =>
      at((stack) => ({ hostname: 'db.internal', vpc: ec2.Vpc.fromLookup(stack, 'Vpc', { vpcName }) }));
    expect(between(inVpc('staging'), inVpc('production'))).toEqual([]);
  });

  test.each<[string, Build]>([
    ['another schema', () => ({ tables: { schema: 'billing' } })],
    ['another database', at(() => ({ databaseName: 'billing' }))],
    ['another host', at(() => ({ hostname: 'other' }))],
    ['another port', at(() => ({ port: 5433 }))],
    ['no destination in common', () => ({ destinations: {} })],
  ])('for %s', (_, second) => {
    expect(between(() => ({}), second)).toEqual([]);
  });

  test('for the same source and service name', () => {
    expect(between(() => ({ source: 'shop', serviceName: 'shop' }))).toEqual([]);
  });

  test('for one message type with a consumer each', () => {
    const found = failures((app) => {
      for (const consumer of ['Orders', 'Billing']) {
        const relaybox = service(app, consumer, () => ({ destinations: {} }));
        relaybox.addHandler('Paid', { messageType: 'paid', consumer, code });
      }
    });
    expect(found).toEqual([]);
  });

  test('for stages that each define a cluster under the same id', () => {
    expect(between((stack) => on(clusterIn(stack).cluster))).toEqual([]);
  });

  test("for two projects behind Supabase's pooler", () => {
    const project = (name: string): Build =>
      at((stack) => ({
        hostname: 'aws-0-eu-west-1.pooler.supabase.com',
        ca: rootCertificates[0] ?? '',
        secret: secrets.Secret.fromSecretNameV2(stack, 'Login', name),
      }));
    expect(between(project('orders'), project('billing'))).toEqual([]);
  });

  test('for an accepted finding, or for an entry that matches nothing', () => {
    const accepting: Build = () => ({ acceptedFindings: [{ check: 'shared-tables', reason: 'A move' }] });
    expect(between(accepting)).toEqual([]);
    expect(problemsOf('shared-tables', (app) => service(app, 'Alone', accepting))).toEqual([]);
  });
});

test('comparing with a later stage leaves its lazy values alone', () => {
  const produce = vi.fn(() => 'db');
  failures((app) => {
    const first = new Stage(app, 'One');
    service(first, 'Orders');
    const hostname = Lazy.string({ produce });
    service(
      new Stage(app, 'Two'),
      'Billing',
      at(() => ({ hostname })),
    );
    produce.mockClear();
    first.synth();
    expect(produce).not.toHaveBeenCalled();
  });
});
