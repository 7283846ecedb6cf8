import { readFileSync } from 'node:fs';
import { Aspects, aws_cloudwatch as cloudwatch } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, it } from 'vitest';
import { Relaybox } from '../../infra/index.ts';
import { databaseIn, newStack } from '../support/infra/findings.ts';

function alarmsWith(code: string) {
  const stack = newStack();
  const relaybox = new Relaybox(stack, 'Relaybox', { source: 'shop', database: databaseIn(stack) });
  new Function('Aspects', 'cloudwatch', 'relaybox', code)(Aspects, cloudwatch, relaybox);
  return Template.fromStack(stack).findResources('AWS::CloudWatch::Alarm');
}

it("the page's Aspect silences MaintainSilent, and changes nothing else", () => {
  const [code] = /^Aspects\.of\(relaybox.*?(?=^```)/ms.exec(readFileSync('docs/metrics.md', 'utf8'));
  const expected = alarmsWith('');
  const id = Object.keys(expected).find((each) => each.includes('MaintainSilent'));
  expected[id].Properties.ActionsEnabled = false;
  expect(alarmsWith(code)).toEqual(expected);
});
