import { loadAwsServiceSpecSync } from '@aws-cdk/aws-service-spec';
import {
  App,
  Duration,
  aws_events as events,
  aws_lambda as lambda,
  aws_rds as rds,
  Stack,
} from 'aws-cdk-lib';
import { Annotations, Match, Template } from 'aws-cdk-lib/assertions';
import { describe, expect, test } from 'vitest';
import { flatten } from '../../../infra/facts/template.ts';
import { Database, Destination, Relaybox } from '../../../infra/index.ts';
import { inline } from '../../support/infra/inline.ts';
import { hostedDatabase, onPausingCluster } from '../../support/infra/kinds.ts';
import { theApp } from '../../support/infra/the-app.ts';

const appWith = (settings: object) =>
  theApp(
    Object.fromEntries(
      Object.entries(settings).map(([name, value]) => [name.replace(/^(relaybox:)?/, 'relaybox:'), value]),
    ),
  );
const propertiesOf = (template: Template, type: string) =>
  Object.values(template.findResources(`AWS::${type}`)).map(({ Properties }) => Properties);
const warningsOf = (stack: Stack) =>
  Annotations.fromStack(stack)
    .findWarning('*', Match.anyValue())
    .map(({ entry }) => String(entry.data))
    .join('\n');

function variablesOf(template: Template, id: string): Record<string, unknown> {
  const found = Object.entries(template.findResources('AWS::Lambda::Function')).find(([name]) =>
    name.startsWith(id),
  );
  return found?.[1]['Properties'].Environment.Variables;
}
const databaseOf = (template: Template, id: string) =>
  JSON.parse(flatten(variablesOf(template, id)['RELAYBOX_DATABASE'], () => '1'));

describe.each([
  ['postgres', 'db.t4g.micro', undefined],
  ['sqlserver', 'db.t3.micro', 'true'],
])('a trial on %s', (engine, DBInstanceClass, createsDatabase) => {
  const template = Template.fromStack(appWith({ trial: true, engine }));

  test('fits a free account', () => {
    template.hasResourceProperties('AWS::RDS::DBInstance', {
      DBInstanceClass,
      MultiAZ: false,
      BackupRetentionPeriod: 1,
      AllocatedStorage: '20',
      MaxAllocatedStorage: Match.absent(),
    });
    // A new account may run only ten functions at once, and cannot reserve any.
    template.allResourcesProperties('AWS::Lambda::Function', {
      ReservedConcurrentExecutions: Match.absent(),
    });
  });

  test('retains nothing', () => {
    for (const [id, { DeletionPolicy, UpdateReplacePolicy }] of Object.entries<Record<string, string>>(
      template.toJSON()['Resources'],
    ))
      expect([DeletionPolicy, UpdateReplacePolicy], id).toEqual(['Delete', 'Delete']);
    template.hasResourceProperties('AWS::RDS::DBInstance', {
      DeletionProtection: false,
      DeleteAutomatedBackups: true,
    });
    template.allResourcesProperties('AWS::Lambda::Function', {
      LoggingConfig: { LogGroup: { Ref: Match.anyValue() } },
    });
  });

  test("creates the example's tables during the deployment", () => {
    template.resourceCountIs('Custom::Trigger', 1);
    const variables = variablesOf(template, 'RelayboxMigration');
    expect(variables['RELAYBOX_CREATE_DATABASE']).toBe(createsDatabase);
    expect(String(variables['RELAYBOX_SETUP_SQL']).match(/CREATE TABLE/g)).toHaveLength(3);
  });
});

describe("a stack's life", () => {
  const template = Template.fromStack(
    appWith({ fixedSubnets: true, backupDays: 3, deletionProtection: false }),
  );

  test('backups and deletion protection are settings, and the last snapshot stays', () => {
    template.hasResource('AWS::RDS::DBInstance', {
      DeletionPolicy: 'Snapshot',
      Properties: { BackupRetentionPeriod: 3, DeletionProtection: false },
    });
  });

  test('with fixed subnets, a NAT gateway only adds subnets', () => {
    const nat = Template.fromStack(appWith({ fixedSubnets: true, egress: 'nat' }));
    for (const type of ['AWS::EC2::Subnet', 'AWS::RDS::DBSubnetGroup'])
      expect(nat.findResources(type)).toMatchObject(template.findResources(type));
    expect(new Set(propertiesOf(nat, 'EC2::Subnet').map(({ CidrBlock }) => CidrBlock)).size).toBe(6);
  });

  test("a new address of the database replaces the version that the migration's trigger runs", () => {
    const [{ Description }] = propertiesOf(template, 'Lambda::Version');
    expect(flatten(Description)).toMatch(
      /^<Database\w+\.Endpoint\.Address>:<Database\w+\.Endpoint\.Port>\/app$/,
    );
    const [version] = loadAwsServiceSpecSync().lookup(
      'resource',
      'cloudFormationType',
      'equals',
      'AWS::Lambda::Version',
    );
    expect(version?.properties['Description']?.causesReplacement).toBe('yes');
  });

  test('a schedule waits for its permission, and the heartbeat alarm for the schedule', () => {
    const waitsFor = (id: string) => ({ DependsOn: Match.arrayWith([Match.stringLikeRegexp(id)]) });
    template.allResources('AWS::Scheduler::Schedule', waitsFor('SweepPolicy'));
    template.hasResource('AWS::CloudWatch::Alarm', {
      Properties: { TreatMissingData: 'breaching' },
      ...waitsFor('MaintainSweep'),
    });
  });

  test('IAM authentication is on only where logins use it, with a warning on 1 GiB', () => {
    template.hasResourceProperties('AWS::RDS::DBInstance', { EnableIAMDatabaseAuthentication: false });
    const stack = appWith({ logins: 'iam' });
    Template.fromStack(stack).hasResourceProperties('AWS::RDS::DBInstance', {
      EnableIAMDatabaseAuthentication: true,
    });
    expect(warningsOf(stack)).toContain('relaybox:iam-memory');
  });

  test('a trial with IAM logins is told that the Free plan refuses the larger instance', () => {
    expect(warningsOf(appWith({ logins: 'iam', trial: true }))).toMatch(/Free plan refuses.*logins=secret/);
  });

  test('a proxy of the same stack learns each login, and may read its secret', () => {
    const { stack, cluster, vpc } = onPausingCluster();
    const secret = cluster.secret;
    const proxy = new rds.DatabaseProxy(stack, 'Proxy', {
      proxyTarget: rds.ProxyTarget.fromCluster(cluster),
      secrets: [secret],
      vpc,
    });
    const database = Database.fromProxy(proxy, { databaseName: 'app', secret, vpc, maxConnections: 100 });
    new Relaybox(stack, 'Proxied', { source: 'shop', database, logins: {} });
    const proxied = Template.fromStack(stack);
    const [{ Auth }] = propertiesOf(proxied, 'RDS::DBProxy');
    const policy = propertiesOf(proxied, 'IAM::Policy').find(({ PolicyName }) =>
      PolicyName.startsWith('ProxyIAMRole'),
    );
    expect(Auth).toHaveLength(3);
    for (const { SecretArn } of Auth) expect(JSON.stringify(policy)).toContain(SecretArn.Ref);
    expect(warningsOf(stack)).not.toMatch(/UNKNOWN delivery|migration-through-pooler/);
  });

  test('the new kind of event bus is refused', () => {
    const arn = 'arn:aws:events:eu-west-1:123456789012:event-busv2/orders';
    const bus = events.EventBus.fromEventBusArn(new Stack(new App()), 'Bus', arn);
    expect(() => Destination.eventBus(bus)).toThrow('event-busv2');
  });
});

describe('a hosted database', () => {
  test('needs no network, and is migrated on its direct host', () => {
    const stack = appWith(hostedDatabase);
    const template = Template.fromStack(stack);
    expect(JSON.stringify(template.toJSON())).not.toContain('AWS::EC2::');
    expect(databaseOf(template, 'RelayboxMigration').host).toBe('ep-1.example.com');
    expect(databaseOf(template, 'RelayboxRelay').host).toBe('ep-1-pooler.example.com');
    expect(warningsOf(stack)).not.toContain('migration-through-pooler');
  });

  test.each([true, false])('warns of a migration through the pooler (proxy: %s)', (proxy) => {
    const stack = appWith({
      ...hostedDatabase,
      'relaybox:migrationHost': '',
      'relaybox:databaseProxy': proxy,
    });
    expect(warningsOf(stack)).toContain('relaybox:migration-through-pooler');
  });

  test('a file that is no certificate is refused', () => {
    expect(() => appWith({ ...hostedDatabase, databaseCaFile: 'package.json' })).toThrow('PEM');
  });
});

describe('sleep', () => {
  const { stack } = onPausingCluster();
  const template = Template.fromStack(stack);

  test('runs all schedules together, closes idle sessions and outlasts a resume', () => {
    template.allResourcesProperties('AWS::Scheduler::Schedule', {
      ScheduleExpression: 'cron(0 0/1 * * ? *)',
    });
    expect(databaseOf(template, 'RelayboxHandler0')).toMatchObject({ connectSeconds: 40, idleSeconds: 20 });
    for (const { Timeout } of propertiesOf(template, 'Lambda::Function'))
      expect(Timeout).toBeGreaterThanOrEqual(70);
    expect(warningsOf(stack)).not.toContain('auto-pause');
  });

  test('no alarm takes the silence between two sweeps, or before the first, for a fault', () => {
    const full = Template.fromStack(onPausingCluster({ monitoring: 'full' }).stack);
    const heartbeats = propertiesOf(full, 'CloudWatch::Alarm').filter(
      ({ TreatMissingData }) => TreatMissingData === 'breaching',
    );
    const WarmUpConfiguration = { WarmUpPeriodDurationInMinutes: 190 };
    expect(heartbeats).toMatchObject([{ Period: 3600, DatapointsToAlarm: 3, WarmUpConfiguration }]);
  });

  test('warns of each function that would time out during a resume', () => {
    const { stack, relaybox } = onPausingCluster({ sleep: false });
    const props = { code: inline, handler: 'index.handler', runtime: lambda.Runtime.NODEJS_24_X };
    relaybox.grantProduce(
      new lambda.Function(stack, 'Producer', { ...props, ...relaybox.network.placement }),
    );
    const warnings = warningsOf(stack);
    for (const subject of [
      'Cluster',
      'Producer',
      'Relaybox/Handler0/Function',
      'Relaybox/Ingest-payments/Function',
    ])
      expect(warnings).toContain(`WARNING auto-pause · Orders/${subject}`);
  });

  test('refuses what could not sleep', () => {
    expect(() => onPausingCluster({ sleep: { interval: Duration.minutes(45) } })).toThrow('45 minutes');
    expect(() => onPausingCluster({ relay: { mode: 'continuous' } })).toThrow('continuous');
    expect(() => appWith({ ...hostedDatabase, sleep: true, engine: 'sqlserver' })).toThrow('PostgreSQL');
    expect(() => appWith({ sleep: true })).toThrow('relaybox:database=existing');
  });
});
