import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import type { Stack } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { AwsSolutionsChecks } from 'cdk-nag';
import { expect, test } from 'vitest';
import { hostedDatabase, onPausingCluster } from '../support/infra/kinds.ts';
import { theApp } from '../support/infra/the-app.ts';
import { pythonEnvironment } from '../support/python.ts';

const cfnLint = join(
  pythonEnvironment('relaybox-lint', join(import.meta.dirname, 'requirements.txt')),
  'cfn-lint',
);

function lint(template: object): string[] {
  // The CDK makes dependencies explicit even where a reference implies them (W3005).
  const { stdout } = spawnSync(cfnLint, ['--format', 'json', '--ignore-checks', 'W3005'], {
    input: JSON.stringify(template),
    encoding: 'utf8',
  });
  const findings: { Rule: { Id: string }; Message: string }[] = JSON.parse(stdout);
  return findings.map(({ Rule, Message }) => `${Rule.Id} ${Message}`);
}

const example = { 'relaybox:example': true };

test.each<[string, () => Stack, RegExp?]>([
  ['trial', () => theApp({ 'relaybox:trial': true, 'relaybox:fixedSubnets': true })],
  ['SQL Server trial', () => theApp({ 'relaybox:trial': true, 'relaybox:engine': 'sqlserver' })],
  ['hosted', () => theApp({ ...hostedDatabase, ...example })],
  ['hosted and sleeping', () => theApp({ ...hostedDatabase, ...example, 'relaybox:sleep': true })],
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

test('cfn-lint reports an invalid template', () => {
  const Resources = { Queue: { Type: 'AWS::SQS::Queue', Properties: { NoSuchProperty: 1 } } };
  expect(lint({ Resources })).toContainEqual(expect.stringMatching(/^E3002/));
});
