/** `bash .ci/run newest` also runs this file, on the newest CDK and cdk-nag. */
import { type App, aws_lambda as lambda } from 'aws-cdk-lib';
import { AwsSolutionsChecks } from 'cdk-nag';
import { expect, onTestFinished, test } from 'vitest';
import type { Relaybox } from '../../infra/index.ts';
import { inline } from '../support/infra/inline.ts';
import { readmeStack } from '../support/readme-stack.ts';

const USERS_OWN = /^Shop\/(Cluster|Vpc|Alarms)\//;

function findingsIn(app: App): string[] {
  app.synth();
  const found = new AwsSolutionsChecks()
    .validateScope(app)
    .violations.flatMap(({ ruleName, violatingResources }) =>
      violatingResources.map((each) => `${Object(each).constructPath} ${ruleName}`),
    );
  return found.filter((finding) => !USERS_OWN.test(finding));
}

test("cdk-nag finds nothing on Relaybox's resources in the README's stack", async () => {
  const { app } = await readmeStack();
  expect(findingsIn(app)).toEqual([]);
});

test('once the CDK knows a newer Node.js, cdk-nag reports only a runtime that the app has chosen', async () => {
  // A runtime adds itself to the CDK's list.
  new lambda.Runtime('nodejs98.x', lambda.RuntimeFamily.NODEJS);
  onTestFinished(() => void lambda.Runtime.ALL.pop());
  const { app } = await readmeStack();
  const relaybox = app.node.findChild('Shop').node.findChild('Relaybox') as Relaybox;
  const runtime = lambda.Runtime.NODEJS_24_X;
  relaybox.grantProduce(
    new lambda.Function(relaybox, 'Own', { code: inline, handler: 'index.handler', runtime }),
  );
  const ofRuntimes = findingsIn(app).filter((finding) => finding.endsWith('-L1'));
  expect(ofRuntimes).toEqual(['Shop/Relaybox/Own/Resource AwsSolutions-L1']);
});
