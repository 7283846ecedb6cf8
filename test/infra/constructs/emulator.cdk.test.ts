import { App, Duration, Stack, aws_secretsmanager as secrets } from 'aws-cdk-lib';
import { Match, Template } from 'aws-cdk-lib/assertions';
import { beforeAll, describe, expect, test } from 'vitest';
import { Database, Relaybox, type RelayboxProps } from '../../../infra/index.ts';
import { synthProblems } from '../../support/infra/checked-app.ts';
import { inline } from '../../support/infra/inline.ts';

function ownStack(emulator: unknown, props: Partial<RelayboxProps> = {}): Stack {
  const stack = new Stack(new App({ context: { 'relaybox:emulator': emulator } }), 'Shop');
  const login = new secrets.Secret(stack, 'Login') as secrets.ISecret;
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: 'shop',
    database: Database.fromSecret(login, { hostname: 'postgres', databaseName: 'app' }),
    inboxes: [{ source: 'shop' }],
    monitoring: { enabled: false },
    ...props,
  });
  relaybox.addHandler('Invoice', {
    messageType: 'order.placed',
    code: inline,
    sweepInterval: Duration.minutes(90),
  });
  return stack;
}

describe("with relaybox:emulator, a user's own stack", () => {
  let template: Template;
  beforeAll(() => {
    template = Template.fromStack(ownStack('true'));
  });
  const idsOf = (type: string, shape?: object) => Object.keys(template.findResources(type, shape));

  test('repeats every schedule as a rule that fires at least once an hour', () => {
    const schedules = Object.values(template.findResources('AWS::Scheduler::Schedule'));
    expect(schedules).not.toEqual([]);
    for (const { ScheduleExpression, Target } of schedules.map(({ Properties }) => Properties)) {
      template.hasResourceProperties('AWS::Events::Rule', {
        ScheduleExpression: ScheduleExpression.replace('90 minutes', '1 hour'),
        Targets: [{ Arn: Target.Arn, Input: '{"sweep":true}' }],
      });
    }
  });

  test("migrates when the function's version changes, once the rule may invoke it", () => {
    const [parameter] = Object.values(template.findResources('AWS::SSM::Parameter'));
    const { Name, Value } = parameter?.['Properties'] ?? {};
    const Arn = { 'Fn::GetAtt': [Match.stringLikeRegexp('MigrationFunction'), 'Arn'] };
    expect([Value?.Ref]).toEqual(idsOf('AWS::Lambda::Version'));
    template.hasResourceProperties('AWS::Events::Rule', {
      EventPattern: { detail: { name: [Name], operation: ['Create', 'Update'] } },
      Targets: [{ Arn }],
    });
    const [permission] = idsOf('AWS::Lambda::Permission', { Properties: { FunctionName: Arn } });
    expect(parameter?.['DependsOn']).toEqual([permission, ...idsOf('Custom::Trigger')]);
  });

  test("runs every function on a runtime that LocalStack has, including the CDK's own", () => {
    template.allResourcesProperties('AWS::Lambda::Function', { Runtime: 'nodejs24.x' });
  });

  test('does not migrate with atDeploy: false', () => {
    Template.fromStack(
      ownStack(true, { tables: { schema: 'public' }, migration: { atDeploy: false } }),
    ).resourceCountIs('AWS::SSM::Parameter', 0);
  });
});

test.each([undefined, 'false'])('a stack gets nothing for an emulator if the setting is %s', (setting) => {
  const stack = ownStack(setting);
  const template = Template.fromStack(stack);
  template.resourceCountIs('AWS::Events::Rule', 0);
  template.resourceCountIs('AWS::SSM::Parameter', 0);
  expect(synthProblems({ stack })).not.toContain('relaybox:emulator');
});

test('a setting that is neither true nor false is refused', () => {
  expect(() => ownStack('yes')).toThrow('must be true or false, but is "yes"');
});
