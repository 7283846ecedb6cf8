import { readFileSync } from 'node:fs';
import { Aspects, aws_cloudwatch as cloudwatch } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, it } from 'vitest';
import { Relaybox } from '../../infra/index.ts';
import { databaseIn, newStack } from '../support/infra/findings.ts';

function alarmsWith(code: string) {
  const stack = newStack();
  new Relaybox(stack, 'Relaybox', { source: 'shop', database: databaseIn(stack) });
  new Function('Aspects', 'cloudwatch', 'stack', code)(Aspects, cloudwatch, stack);
  return Template.fromStack(stack).findResources('AWS::CloudWatch::Alarm');
}

it("the page's Aspect silences MaintainSilent, and changes nothing else", () => {
  const page = readFileSync('docs/metrics.md', 'utf8');
  const [block] = /^Aspects\.of\(.*?(?=^```)/ms.exec(page);
  const [, path] = /match `(.+?)` instead/.exec(page);
  const code = block.replace('/Undelivered Parcels ', path);
  const expected = alarmsWith('');
  const id = Object.keys(expected).find((each) => each.includes('MaintainSilent'));
  expected[id].Properties.ActionsEnabled = false;
  expect(alarmsWith(code)).toEqual(expected);
});
