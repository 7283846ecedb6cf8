import { RemovalPolicy } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { Code } from 'aws-cdk-lib/aws-lambda';
import type { IQueue } from 'aws-cdk-lib/aws-sqs';
import { describe, expect, test } from 'vitest';
import { type Parts, part, queue, relayboxIn } from '../../support/infra/checked-app.ts';

const code = Code.fromInline('//');

type Reader = (parts: Parts, options: { queue: IQueue; removalPolicy?: RemovalPolicy }) => unknown;

describe.each<[string, Reader]>([
  ['an inbox', (parts, options) => relayboxIn(parts, { inboxes: [{ source: 'shop', ...options }] })],
  ['a consumer', (parts, options) => relayboxIn(parts).addConsumer('Audit', { code, ...options })],
])("the app's queue that %s reads, and its dead-letter queue,", (_, read) => {
  function policies(options: { removalPolicy?: RemovalPolicy }): string[] {
    const parts = part();
    read(parts, { queue: queue(parts), ...options });
    return Object.entries(Template.fromStack(parts.stack).findResources('AWS::SQS::Queue'))
      .filter(([id]) => !id.startsWith('Relaybox'))
      .flatMap(([, each]) => [each['DeletionPolicy'], each['UpdateReplacePolicy']]);
  }

  test('keep their messages if they are renamed', () => {
    expect(policies({})).toEqual(Array(4).fill('Retain'));
  });

  test('are deleted if removalPolicy says so', () => {
    expect(policies({ removalPolicy: RemovalPolicy.DESTROY })).toEqual(Array(4).fill('Delete'));
  });
});
