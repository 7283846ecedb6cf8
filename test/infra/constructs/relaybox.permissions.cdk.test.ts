import * as iam from 'aws-cdk-lib/aws-iam';
import { AwsSolutionsChecks } from 'cdk-nag';
import { describe, expect, it } from 'vitest';
import { type Statement, secured, statementsByRole } from '../../support/infra/secured-app.ts';

/** Actions without resource-level permissions, or whose resource does not exist yet. */
const withoutArn = new Set([
  'ec2:CreateNetworkInterface',
  'ec2:DeleteNetworkInterface',
  'ec2:AssignPrivateIpAddresses',
  'ec2:UnassignPrivateIpAddresses',
  'ec2:DescribeNetworkInterfaces',
  'ec2:DescribeSubnets',
  'xray:PutTraceSegments',
  'xray:PutTelemetryRecords',
]);

const actionsOf = ({ Action }: Statement): string[] => [Action].flat() as string[];
const textOf = (value: unknown): string => JSON.stringify(value);

const isHandlerWakes = (arn: unknown) => /:sqs:.*:Orders-Relaybox-?\w{8}-wake-\*"/.test(textOf(arn));

/** Ids of the stack's resources, without the CDK's hash. */
function resourceOf(value: unknown): string {
  if (isHandlerWakes(value)) return 'HandlerWakes';
  const { Ref, 'Fn::GetAtt': [id] = [] } = value as { Ref?: string; 'Fn::GetAtt'?: string[] };
  return String(Ref ?? id).replace(/[0-9A-F]{8}$/, '');
}

/** A role's actions and their resources, apart from basic execution. */
function workOf(statements: readonly Statement[]): Record<string, string[]> {
  const work: Record<string, Set<string>> = {};
  for (const statement of statements) {
    for (const action of actionsOf(statement)) {
      if (withoutArn.has(action)) continue;
      work[action] ??= new Set();
      for (const resource of [statement.Resource].flat()) work[action].add(resourceOf(resource));
    }
  }
  return Object.fromEntries(
    Object.entries(work).map(([action, resources]) => [action, [...resources].sort()]),
  );
}

const { template } = secured();
const roles = statementsByRole(template());
const own = [...roles].filter(([id]) => id.startsWith('Relaybox'));
const roleOf = (name: string): Statement[] => {
  const found = own.find(([id]) => id.startsWith(name));
  if (!found) throw new Error(`no role ${name} among ${own.map(([id]) => id).join(', ')}`);
  return found[1];
};

const secret = {
  'secretsmanager:GetSecretValue': ['ClusterSecretAttachment'],
  'secretsmanager:DescribeSecret': ['ClusterSecretAttachment'],
};
const logsOf = (name: string) => ({
  'logs:CreateLogStream': [`${name}Logs`],
  'logs:PutLogEvents': [`${name}Logs`],
});
const receive = ['sqs:ReceiveMessage', 'sqs:ChangeMessageVisibility', 'sqs:DeleteMessage'];
const receiveFrom = (queue: string) => Object.fromEntries(receive.map((action) => [action, [queue]]));
const reach = (...queues: string[]) => ({
  'sqs:GetQueueUrl': [...queues].sort(),
  'sqs:GetQueueAttributes': [...queues].sort(),
});

describe('permissions', () => {
  it.each(own)('of %s name specific resources and actions', (_, statements) => {
    for (const statement of statements) {
      if (statement.Effect === 'Deny') continue;
      for (const action of actionsOf(statement)) expect(action).not.toContain('*');
      if (!textOf(statement.Resource).includes('*')) continue;
      if (isHandlerWakes(statement.Resource)) expect(statement.Action).toBe('sqs:SendMessage');
      else for (const action of actionsOf(statement)) expect(withoutArn).toContain(action);
    }
  });

  it('of the relay: its wakes, its destinations, the login', () => {
    const wake = 'RelayboxRelayWakeQueue';
    expect(workOf(roleOf('RelayboxRelayFunctionRole'))).toEqual({
      ...logsOf('RelayboxRelayFunction'),
      ...secret,
      ...receiveFrom(wake),
      ...reach(wake, 'OrdersQueue'),
      'sqs:SendMessage': ['OrdersQueue', wake],
      'events:PutEvents': ['Bus'],
      'events:DescribeEventBus': ['Bus'],
    });
  });

  it('of an ingest: its queue, the wakes of handlers, the login; no destination', () => {
    const wakes = ['HandlerWakes'];
    expect(workOf(roleOf('RelayboxIngestpaymentsserviceFunctionRole'))).toEqual({
      ...logsOf('RelayboxIngestpaymentsserviceFunction'),
      ...secret,
      ...receiveFrom('Incoming'),
      ...reach('Incoming'),
      'sqs:SendMessage': wakes,
    });
  });

  it('of a handler: its wakes, those of the relay and of the other handlers, the login; no destination', () => {
    const wakes = ['HandlerWakes', 'RelayboxRelayWakeQueue'];
    expect(workOf(roleOf('RelayboxOrderPlacedFunctionRole'))).toEqual({
      ...logsOf('RelayboxOrderPlacedFunction'),
      ...secret,
      ...receiveFrom('RelayboxOrderPlacedWakeQueue'),
      ...reach('RelayboxOrderPlacedWakeQueue', 'RelayboxRelayWakeQueue'),
      'sqs:SendMessage': wakes,
    });
  });

  it('of a consumer: its queue, all wakes, the login; no destination', () => {
    expect(workOf(roleOf('RelayboxEmailsFunctionRole'))).toEqual({
      ...logsOf('RelayboxEmailsFunction'),
      ...secret,
      ...receiveFrom('RelayboxEmailsQueue'),
      ...reach('RelayboxEmailsQueue', 'RelayboxRelayWakeQueue'),
      'sqs:SendMessage': ['HandlerWakes', 'RelayboxRelayWakeQueue'],
    });
  });

  it("deny a function's own code the network actions that Lambda needs", () => {
    expect(roleOf('RelayboxOrderPlacedFunctionRole')).toContainEqual({
      Effect: 'Deny',
      Action: [...withoutArn].filter((action) => action.startsWith('ec2:')),
      Resource: '*',
      Condition: { ArnLike: { 'lambda:SourceFunctionArn': 'arn:*:lambda:*:*:function:*' } },
    });
  });

  it('let functions run in the shared subnets of another account', () => {
    const statement = roleOf('RelayboxRelayFunctionRole').find((each) =>
      actionsOf(each).includes('ec2:CreateNetworkInterface'),
    );
    expect(textOf(statement?.Resource)).toBe('"*"');
  });

  it('of maintenance: all wake queues and the login', () => {
    const wakes = ['HandlerWakes', 'RelayboxRelayWakeQueue'];
    expect(workOf(roleOf('RelayboxMaintainFunctionRole'))).toEqual({
      ...logsOf('RelayboxMaintainFunction'),
      ...secret,
      ...reach('RelayboxRelayWakeQueue'),
      'sqs:SendMessage': wakes,
    });
  });

  it('of the migration: the login, and no queue at all', () => {
    expect(workOf(roleOf('RelayboxMigrationFunctionRole'))).toEqual({
      ...logsOf('RelayboxMigrationFunction'),
      ...secret,
    });
  });

  it('of the schedules: to invoke the swept functions, and only as this account', () => {
    const found = Object.entries(template().findResources('AWS::IAM::Role')).filter(([id]) =>
      id.includes('SweepRole'),
    );
    expect(found).toHaveLength(1);
    for (const [id, { Properties }] of found) {
      expect(workOf(roleOf(id))).toEqual({
        'lambda:InvokeFunction': [
          'Ingestpaymentsservice',
          'Ingeststockservice',
          'Maintain',
          'OrderPlaced',
          'Refunded',
          'Relay',
        ].map((name) => `Relaybox${name}Function`),
      });
      expect(Properties.AssumeRolePolicyDocument.Statement).toEqual([
        {
          Action: 'sts:AssumeRole',
          Effect: 'Allow',
          Principal: { Service: 'scheduler.amazonaws.com' },
          Condition: { StringEquals: { 'aws:SourceAccount': { Ref: 'AWS::AccountId' } } },
        },
      ]);
    }
  });

  it('of a producer: the login and all wakes', () => {
    expect(
      workOf(roles.get([...roles.keys()].find((id) => id.startsWith('PlaceOrder')) ?? '') ?? []),
    ).toEqual({
      ...secret,
      ...reach('RelayboxRelayWakeQueue'),
      'sqs:SendMessage': ['HandlerWakes', 'RelayboxRelayWakeQueue'],
    });
  });

  it('use no AWS managed policy, which would open every log group', () => {
    for (const [id, { Properties }] of Object.entries(template().findResources('AWS::IAM::Role'))) {
      if (id.startsWith('Relaybox')) expect(Properties.ManagedPolicyArns, id).toBeUndefined();
    }
  });

  it('with IAM logins cover one database user and no secret', () => {
    const found = statementsByRole(secured({}, { iam: true }).template());
    const relay = [...found].find(([id]) => id.startsWith('RelayboxRelayFunctionRole'))?.[1] ?? [];
    const actions = relay.flatMap(actionsOf);
    expect(actions.filter((action) => action.startsWith('secretsmanager:'))).toEqual([]);
    const login = relay.find((statement) => actionsOf(statement).includes('rds-db:connect'));
    expect(textOf(login?.Resource)).toMatch(/:rds-db:.*:dbuser:.*DBClusterResourceId.*\/relaybox/);
  });
});

describe('cdk-nag', () => {
  const findings = (stack: ReturnType<typeof secured>['stack']): string[] =>
    new AwsSolutionsChecks()
      .validateScope(stack.node.root)
      .violations.flatMap(({ ruleName, violatingResources }) =>
        violatingResources.map(
          (resource) => `${(resource as { constructPath?: string }).constructPath}: ${ruleName}`,
        ),
      )
      .filter((finding) => finding.startsWith('Orders/Relaybox/'));

  it('finds nothing in the construct', () => {
    expect(findings(secured().stack)).toEqual([]);
  });

  it('finds nothing in the helper function of logins.roles', () => {
    expect(findings(secured({ logins: { roles: ['gate'] } }).stack)).toEqual([]);
  });

  it('still reports wildcards that you grant to a handler', () => {
    const { stack, relaybox } = secured();
    relaybox.handlers[0]?.function.addToRolePolicy(
      new iam.PolicyStatement({ actions: ['s3:GetObject'], resources: ['*'] }),
    );
    expect(findings(stack)).toEqual([
      'Orders/Relaybox/OrderPlaced/FunctionRole/DefaultPolicy/Resource: AwsSolutions-IAM5[Resource::*]',
    ]);
  });

  it('has exactly these exceptions, each with a reason', () => {
    const { relaybox } = secured();
    const acknowledged = relaybox.node
      .findAll()
      .flatMap((construct) =>
        construct.node.metadata
          .filter(({ type }) => type === 'aws:cdk:acknowledged-rules')
          .flatMap(({ data }) => Object.entries(data as Record<string, unknown>)),
      );
    expect([...new Set(acknowledged.map(([id]) => id.replace(/^Annotation::/, '')))].sort()).toEqual([
      'AwsSolutions-IAM5[Resource::*]',
      expect.stringMatching(/^AwsSolutions-IAM5.*:sqs:.*-wake-\*\]$/),
      'AwsSolutions-L1',
      'AwsSolutions-SQS3',
    ]);
    for (const [, reason] of acknowledged) expect(String(reason).length).toBeGreaterThan(30);
  });
});
