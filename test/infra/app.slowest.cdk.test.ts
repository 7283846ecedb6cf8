import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CfnResource } from 'aws-cdk-lib';
import { Match, Template } from 'aws-cdk-lib/assertions';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { addSmallSystem } from '../support/infra/systems.ts';
import { existingDatabase, existingVpc, theApp } from '../support/infra/the-app.ts';

beforeEach(() => void vi.stubEnv('CDK_VALIDATION', 'true'));

const run = promisify(execFile);

describe('the app', () => {
  it.each([
    ['postgres', 'new', {}],
    ['postgres', 'existing', { ...existingDatabase, ...existingVpc }],
    ['sqlserver', 'new', { 'relaybox:engine': 'sqlserver' }],
    ['sqlserver', 'existing', { 'relaybox:engine': 'sqlserver', ...existingDatabase, ...existingVpc }],
  ])('passes the CloudFormation rules on %s (%s database)', (engine, kind, context) => {
    const template = Template.fromStack(theApp(context));
    template.resourceCountIs('AWS::RDS::DBInstance', kind === 'new' ? 1 : 0);
    template.resourceCountIs('AWS::EC2::VPC', kind === 'new' ? 1 : 0);
    template.hasResourceProperties('AWS::Lambda::Function', {
      Description: 'Relaybox: publishes outbox messages to their destinations',
    });
    expect(JSON.stringify(template.toJSON())).toContain(`\\"engine\\":\\"${engine}\\"`);
  });

  it('passes those rules with handlers, consumers, a NAT, IAM logins and full monitoring', () => {
    const stack = theApp({
      'relaybox:egress': 'nat',
      'relaybox:logins': 'iam',
      'relaybox:monitoring': 'full',
      'relaybox:sweepMinutes': 15,
      'relaybox:inboxes': [{ source: 'payments', messageTypes: ['paid'] }],
    });
    addSmallSystem(stack.relaybox);
    expect(() => Template.fromStack(stack)).not.toThrow();
  });

  it('fails those rules if a resource is invalid', () => {
    const stack = theApp();
    new CfnResource(stack, 'Invalid', { type: 'AWS::SQS::Queue', properties: { NoSuchProperty: 1 } });
    expect(() => Template.fromStack(stack)).toThrow('NoSuchProperty');
  });

  it('survives the loss of a zone by default, with one endpoint per service', () => {
    const template = Template.fromStack(theApp());
    template.hasResource('AWS::RDS::DBInstance', {
      DeletionPolicy: 'Snapshot',
      Properties: {
        DBInstanceClass: 'db.t4g.micro',
        MultiAZ: true,
        StorageEncrypted: true,
        DeletionProtection: true,
        BackupRetentionPeriod: 14,
        PubliclyAccessible: false,
      },
    });
    template.resourceCountIs('AWS::EC2::NatGateway', 0);
    const endpoints = Object.values(template.findResources('AWS::EC2::VPCEndpoint'));
    expect(endpoints.map(({ Properties }) => Properties.SubnetIds.length)).toEqual([1, 1, 1]);
  });

  it('has traces only if they are turned on', () => {
    const traced = (context = {}) =>
      Template.fromStack(theApp(context)).findResources('AWS::Lambda::Function', {
        Properties: { TracingConfig: { Mode: 'Active' } },
      });
    expect(traced()).toEqual({});
    expect(traced({ 'relaybox:tracing': true })).not.toEqual({});
  });

  it('takes destinations and inboxes by their ARNs', () => {
    const context = {
      'relaybox:destinations': {
        orders: { arn: 'arn:aws:sqs:eu-central-1:111122223333:orders.fifo', keyed: true },
        others: 'arn:aws:events:eu-central-1:111122223333:event-bus/others',
      },
      'relaybox:inboxes': JSON.stringify([
        { source: 'payments-service', queueArn: 'arn:aws:sqs:eu-central-1:111122223333:payments' },
        { source: 'stock-service' },
      ]),
    };
    const stack = theApp(context);
    expect(stack.relaybox.ingests.map(({ source }) => source)).toEqual(['payments-service', 'stock-service']);
    Template.fromStack(stack).hasResourceProperties('AWS::Lambda::EventSourceMapping', {
      EventSourceArn: 'arn:aws:sqs:eu-central-1:111122223333:payments',
    });
  });

  it("passes a queue's maximum message size from the context to producers", () => {
    const arn = 'arn:aws:sqs:eu-central-1:111122223333:orders';
    const stack = theApp({
      'relaybox:destinations': { orders: { arn, queueFacts: { maxMessageSizeBytes: 65_536 } } },
    });
    const limits = stack.resolve(stack.relaybox.environmentOfProducers['RELAYBOX_DESTINATION_LIMITS']);
    expect(JSON.parse(limits)).toMatchObject({ orders: { type: 'sqs', maxBytes: 65_536 } });
  });

  it('deploys the example when asked', () => {
    const template = Template.fromStack(theApp({ 'relaybox:example': 'true' }));
    template.hasResourceProperties('AWS::Lambda::Function', { Description: 'Handles order.placed' });
    template.hasOutput('*', { Value: { Ref: Match.stringLikeRegexp('PlaceOrder') } });
  });

  it('leaves out only what an emulator lacks', () => {
    const context = { 'relaybox:emulator': 'true', 'relaybox:example': 'true', ...existingDatabase };
    const template = Template.fromStack(theApp(context));
    for (const type of ['AWS::EC2::VPC', 'AWS::EC2::SecurityGroup', 'AWS::RDS::DBInstance']) {
      template.resourceCountIs(type, 0);
    }
    template.resourceCountIs('Custom::Trigger', 1);
    template.hasResourceProperties('AWS::Lambda::Function', { Description: 'Handles order.placed' });
  });

  it('repeats every schedule as a rule on an emulator', () => {
    const context = { 'relaybox:emulator': 'true', 'relaybox:example': 'true', ...existingDatabase };
    const template = Template.fromStack(theApp(context));
    const schedules = Object.values(template.findResources('AWS::Scheduler::Schedule'));
    expect(schedules).not.toEqual([]);
    for (const { ScheduleExpression, Target } of schedules.map(({ Properties }) => Properties)) {
      const Targets = [Match.objectLike({ Arn: Target.Arn, Input: '{"sweep":true}' })];
      template.hasResourceProperties('AWS::Events::Rule', { ScheduleExpression, Targets });
      const permission = { FunctionName: Target.Arn, Principal: 'events.amazonaws.com' };
      template.hasResourceProperties('AWS::Lambda::Permission', permission);
    }
  });

  it('lists all invalid settings in one error', () => {
    const wrong = {
      'relaybox:engin': 'postgres',
      'relaybox:engine': 'oracle',
      'relaybox:sweepMinutes': '0',
      'relaybox:database': 'existing',
    };
    expect(() => theApp(wrong)).toThrow(
      /relaybox:engine must be one of postgres, sqlserver, but is "oracle"; .*relaybox:databaseHost must be set.*relaybox:sweepMinutes must be a whole number from 1 to 1440, but is 0; relaybox:engin is unknown/,
    );
  });

  it('suggests the nearest setting for a typo, if there is one', () => {
    for (const [name, meant] of [
      ['exmaple', 'example'],
      ['alarmemail', 'alarmEmail'],
      ['sweepMinute', 'sweepMinutes'],
    ]) {
      expect(() => theApp({ [`relaybox:${name}`]: 'true' })).toThrow(`did you mean ${meant}?`);
    }
    expect(() => theApp({ 'relaybox:colour': 'red' })).toThrow('relaybox:colour is unknown (known names: ');
  });
});

describe('npx cdk synth', () => {
  it('needs neither credentials nor Docker, and makes the same assets each time', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'relaybox-synth-'));
    const env = {
      PATH: `${join(process.cwd(), 'node_modules/.bin')}:${process.env['PATH']}`,
      HOME: folder,
      NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
      CDK_DISABLE_CLI_TELEMETRY: 'true',
      CDK_VALIDATION: 'false',
      AWS_EC2_METADATA_DISABLED: 'true',
      // This path does not exist, so any use of Docker fails.
      CDK_DOCKER: join(folder, 'no-docker'),
    };
    const assetsOf = (output: string) => {
      const file = readdirSync(output).find((name) => name.endsWith('.assets.json')) ?? '';
      const { files } = JSON.parse(readFileSync(join(output, file), 'utf8'));
      return Object.keys(files).sort();
    };
    try {
      const [one, two] = [join(folder, 'one'), join(folder, 'two')];
      const synth = [
        'node_modules/aws-cdk/bin/cdk',
        'synth',
        '--quiet',
        '--no-notices',
        '-c',
        'relaybox:example=true',
      ];
      await run(process.execPath, [...synth, '--output', one], { env });
      // This run skips rebuilding our own bundles: build-functions.stack.test.ts shows that they are reproducible.
      await run(process.execPath, [...synth, '--output', two, '--app', 'node infra/app.ts'], { env });
      expect(assetsOf(two)).toEqual(assetsOf(one));
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  });
});
