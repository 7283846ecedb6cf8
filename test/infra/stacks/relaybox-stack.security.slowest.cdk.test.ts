import { readFileSync } from 'node:fs';
import { Validations } from 'aws-cdk-lib';
import { Match, Template } from 'aws-cdk-lib/assertions';
import { Queue } from 'aws-cdk-lib/aws-sqs';
import { AwsSolutionsChecks, HIPAASecurityChecks, NIST80053R5Checks, PCIDSS321Checks } from 'cdk-nag';
import { describe, expect, it } from 'vitest';
import { existingDatabase, existingVpc, theApp } from '../../support/infra/the-app.ts';

const example = { 'relaybox:example': true };
const variants: [string, Record<string, unknown>][] = [
  ['by default', {}],
  ['with the example', example],
  ['with a NAT gateway', { 'relaybox:egress': 'nat' }],
  ['on an existing database', existingDatabase],
  ['on an existing database in an existing VPC', { ...existingDatabase, ...existingVpc }],
  ['that always polls', { 'relaybox:mode': 'continuous' }],
  ['on an emulator', { ...existingDatabase, ...example, 'relaybox:emulator': true }],
  ['with an alarm email', { 'relaybox:alarmEmail': 'oncall@example.com' }],
];

describe('cdk-nag finds nothing in the app', () => {
  it.each(variants)('%s', (_, context) => {
    const { violations } = new AwsSolutionsChecks().validateScope(theApp(context).node.root);
    expect(
      violations.map(({ ruleName, violatingResources }) => [
        ruleName,
        violatingResources.map((resource) => (resource as { constructPath?: string }).constructPath),
      ]),
    ).toEqual([]);
  });

  it('when it runs as a synth plugin', () => {
    const stack = theApp(example);
    Validations.of(stack.node.root).addPlugins(new AwsSolutionsChecks());
    expect(() => Template.fromStack(stack)).not.toThrow();
  });

  it('but fails the synth on a real violation', () => {
    const stack = theApp();
    new Queue(stack, 'Bare');
    Validations.of(stack.node.root).addPlugins(new AwsSolutionsChecks());
    expect(() => Template.fromStack(stack)).toThrow('AwsSolutions-SQS4');
  });

  it('and each exception is scoped and has a reason', () => {
    const acknowledged = theApp(example)
      .node.findAll()
      .flatMap((construct) =>
        construct.node.metadata
          .filter(({ type }) => type === 'aws:cdk:acknowledged-rules')
          .flatMap(({ data }) =>
            Object.entries(data as Record<string, string>).map(([id, reason]) => ({
              where: construct.node.path,
              id: id.replace(/^Annotation::/, ''),
              reason,
            })),
          ),
      );
    const ours = acknowledged.filter(({ id }) => id.startsWith('AwsSolutions-'));
    expect(ours.length).toBeGreaterThan(10);
    for (const { id, where, reason } of ours) {
      expect(reason.length, `${where} ${id}`).toBeGreaterThan(30);
      if (id === 'AwsSolutions-RDS11') expect(where).toBe('Relaybox/Database');
      else if (id === 'AwsSolutions-SMG4') expect(where).toMatch(/\/Logins\/\w+$/);
      else if (id.endsWith('-wake-*]')) expect(where).toMatch(/(Function|PlaceOrder)Role$/);
      else if (id === 'AwsSolutions-L1') expect(where).toMatch(/\/(Function|PlaceOrder)$/);
      else if (id === 'AwsSolutions-SQS3') expect(where).toMatch(/\/Wake\/Queue$/);
      else {
        expect(id).toMatch(/^AwsSolutions-IAM5\[Resource::\*\]$/);
        // This covers only the role's inline statements, not later grants.
        expect(where).toMatch(/Role\/Resource$/);
      }
    }
  });
});

it('infra/README.md explains exactly what the compliance packs find', () => {
  const { root } = theApp(example).node;
  const found = [HIPAASecurityChecks, NIST80053R5Checks, PCIDSS321Checks].flatMap((Pack) =>
    new Pack().validateScope(root).violations.map(({ ruleName }) => ruleName.replace(/^[^-]+-|\[.*/g, '')),
  );
  const [, section = ''] = readFileSync('infra/README.md', 'utf8').split('## Compliance packs');
  const listed = (section.match(/^\| `[^|]+/gm) ?? []).flatMap((cell) => cell.match(/\w+/g) ?? []);
  expect(listed.sort()).toEqual([...new Set(found)].sort());
});

describe('the network', () => {
  const template = Template.fromStack(theApp(example));

  it('is closed except for the required service endpoints', () => {
    template.resourceCountIs('AWS::EC2::InternetGateway', 0);
    template.resourceCountIs('AWS::EC2::NatGateway', 0);
    const services = Object.values(template.findResources('AWS::EC2::VPCEndpoint')).map(({ Properties }) =>
      JSON.stringify(Properties.ServiceName).replace(/.*\.(\w+)"\W*$/, '$1'),
    );
    expect(services.sort()).toEqual(['events', 'secretsmanager', 'sqs']);
  });

  it('admits only the functions to the endpoints, on port 443', () => {
    const ids = Object.keys(template.findResources('AWS::EC2::SecurityGroup'));
    const [endpoints] = ids.filter((id) => id.startsWith('NetworkEndpoints'));
    const [functions] = ids.filter((id) => id.startsWith('RelayboxNetworkSecurityGroup'));
    const into = Object.values(
      template.findResources('AWS::EC2::SecurityGroupIngress', {
        Properties: { GroupId: { 'Fn::GetAtt': [endpoints, 'GroupId'] } },
      }),
    );
    expect(into.map(({ Properties }) => Properties)).toEqual([
      expect.objectContaining({
        IpProtocol: 'tcp',
        FromPort: 443,
        ToPort: 443,
        SourceSecurityGroupId: { 'Fn::GetAtt': [functions, 'GroupId'] },
      }),
    ]);
  });

  it('has no ingress rule for an IP range', () => {
    for (const { Properties } of Object.values(template.findResources('AWS::EC2::SecurityGroup'))) {
      expect(Properties.SecurityGroupIngress).toBeUndefined();
    }
    const rules = Object.values(template.findResources('AWS::EC2::SecurityGroupIngress'));
    for (const { Properties } of rules) expect(Properties.SourceSecurityGroupId).toBeDefined();
  });

  it('logs rejected traffic, with a retention period', () => {
    template.hasResourceProperties('AWS::EC2::FlowLog', { TrafficType: 'REJECT' });
    for (const { Properties } of Object.values(template.findResources('AWS::Logs::LogGroup'))) {
      expect(Properties.RetentionInDays).toBe(30);
    }
  });

  it('is ready before the migration reads its secret', () => {
    const [trigger] = Object.values(template.findResources('Custom::Trigger'));
    const waits = (trigger?.['DependsOn'] ?? []) as string[];
    expect(waits.filter((id) => id.startsWith('NetworkVpcSecretsManager'))).toHaveLength(1);
    expect(waits.some((id) => id.startsWith('NetworkEndpointsfrom'))).toBe(true);
  });
});

describe('on SQL Server', () => {
  const sqlServer = { 'relaybox:engine': 'sqlserver' };

  it.each([
    ['new', sqlServer],
    ['existing', { ...existingDatabase, ...sqlServer }],
  ])('cdk-nag finds nothing either: %s', (_, context) => {
    const { violations } = new AwsSolutionsChecks().validateScope(theApp(context).node.root);
    expect(violations).toEqual([]);
  });
});

describe('the database', () => {
  it('is private, encrypted and backed up, with a password that RDS manages', () => {
    const template = Template.fromStack(theApp());
    template.hasResource('AWS::RDS::DBInstance', {
      Properties: {
        StorageEncrypted: true,
        PubliclyAccessible: false,
        DeletionProtection: true,
        MultiAZ: true,
        BackupRetentionPeriod: 14,
        ManageMasterUserPassword: true,
        MasterUserPassword: Match.absent(),
      },
      DeletionPolicy: 'Snapshot',
      UpdateReplacePolicy: 'Snapshot',
    });
  });

  it("keeps RDS's master secret for the migration alone", () => {
    const template = Template.fromStack(theApp(example));
    const functions = Object.entries(template.findResources('AWS::Lambda::Function')).filter(
      ([, { Properties }]) => Properties.Environment?.Variables.RELAYBOX_DATABASE,
    );
    expect(functions.length).toBeGreaterThanOrEqual(6);
    for (const [id, { Properties }] of functions) {
      const text = JSON.stringify(Properties.Environment.Variables.RELAYBOX_DATABASE);
      expect(text.includes('MasterUserSecret'), id).toBe(id.startsWith('RelayboxMigration'));
      expect(text, id).not.toMatch(/resolve:|password/i);
    }
  });
});
