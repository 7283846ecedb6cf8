import { aws_kms as kms } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test, vi } from 'vitest';
import { part, relayboxIn } from '../../support/infra/checked-app.ts';
import { inline as code } from '../../support/infra/inline.ts';

test('a synth calls nothing that the CDK has deprecated', () => {
  vi.stubEnv('JSII_DEPRECATED', 'fail');
  const parts = part();
  const logEncryptionKey = new kms.Key(parts.stack, 'Key');
  const relaybox = relayboxIn(parts, { logEncryptionKey, monitoring: 'full' });
  relaybox.addHandler('Invoice', { messageType: 'order.placed', code });
  relaybox.addProducer('Api', { code, expectedConcurrency: 1 });
  expect(() => Template.fromStack(parts.stack)).not.toThrow();
});
