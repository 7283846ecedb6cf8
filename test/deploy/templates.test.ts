import { readFileSync } from 'node:fs';
import type { Stack } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { AwsSolutionsChecks } from 'cdk-nag';
import { expect, test } from 'vitest';
import { lint } from '../support/cfn-lint.ts';
import { hostedDatabase, onPausingCluster } from '../support/infra/kinds.ts';
import { theApp } from '../support/infra/the-app.ts';

const example = { 'relaybox:example': true };

function withOwnTables(): Stack {
  const stack = theApp({ 'relaybox:trial': true, 'relaybox:fixedSubnets': true });
  stack.relaybox.addMigration('Tables', { folder: 'examples/jobs/migrations' });
  return stack;
}

test.each<[string, () => Stack, RegExp?]>([
  ['trial', () => theApp({ 'relaybox:trial': true, 'relaybox:fixedSubnets': true })],
  ['SQL Server trial', () => theApp({ 'relaybox:trial': true, 'relaybox:engine': 'sqlserver' })],
  ['addMigration', withOwnTables],
  ['hosted', () => theApp({ ...hostedDatabase, ...example })],
  ['hosted and sleeping', () => theApp({ ...hostedDatabase, ...example, 'relaybox:sleep': true })],
  [
    'fully monitored and traced',
    () => theApp({ ...hostedDatabase, ...example, 'relaybox:monitoring': 'full', 'relaybox:tracing': true }),
  ],
  // The cluster and the VPC are the user's own.
  ['sleeping Aurora', () => onPausingCluster().stack, /^Orders\/(Cluster|Vpc)\//],
])('cfn-lint and cdk-nag find nothing in the %s stack', (_, create, foreign) => {
  const stack = create();
  const nagged = new AwsSolutionsChecks()
    .validateScope(stack.node.root)
    .violations.flatMap(({ ruleName, violatingResources }) =>
      violatingResources.map((each) => `${(each as { constructPath?: string }).constructPath} ${ruleName}`),
    );
  expect.soft(nagged.filter((finding) => !foreign?.test(finding))).toEqual([]);
  expect(lint(Template.fromStack(stack).toJSON())).toEqual([]);
});

test('every Region has the properties that the alarms on causes use', () => {
  const { Resources } = Template.fromStack(theApp(hostedDatabase)).toJSON();
  const alarms = Object.entries<{ Type: string }>(Resources).filter(([, { Type }]) => Type.endsWith('Alarm'));
  // Without the rest of the stack, references have no target.
  const alone = JSON.stringify(Object.fromEntries(alarms), (key, value) =>
    key === 'DependsOn'
      ? undefined
      : value?.Ref || value?.['Fn::GetAtt'] || value?.['Fn::Join']
        ? 'arn:aws:cloudwatch:eu-west-1:1:alarm:a'
        : value,
  );
  expect(alone).toMatch(/^(?=.*WarmUpConfiguration)(?=.*ActionsSuppressor)/);
  const found = lint({ Resources: JSON.parse(alone) }, ['--regions', 'ALL_REGIONS']);
  expect(found.filter((finding) => finding.startsWith('E'))).toEqual([]);
});

test('cfn-lint reports an invalid template', () => {
  const Resources = { Queue: { Type: 'AWS::SQS::Queue', Properties: { NoSuchProperty: 1 } } };
  expect(lint({ Resources })).toContainEqual(expect.stringMatching(/^E3002/));
});

test('cfn-lint accepts the SAM template in docs/without-cdk.md, with its variables included', () => {
  const page = readFileSync('docs/without-cdk.md', 'utf8');
  const template = /^```yaml\n(Transform: AWS::Serverless.*?)^```/ms.exec(page)?.[1] ?? '';
  expect(template).toContain('ReportBatchItemFailures');
  // cfn-lint does not run AWS::Include.
  const included = template.replace(/Fn::Transform: .*AWS::Include.*/, 'RELAYBOX_SCHEMA: relaybox');
  expect(included).not.toBe(template);
  expect([...lint(template), ...lint(included)]).toEqual([]);
});
