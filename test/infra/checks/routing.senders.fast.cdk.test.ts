import { CfnParameter } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import type { InboxProps } from '../../../infra/index.ts';
import { answerOn, findings } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { failuresOf, service } from '../../support/infra/services.ts';

test.each<[string, string, InboxProps]>([
  ['FAIL', "another service's inbox without a list", { source: 'partner' }],
  ['PASS', "another service's inbox with a list", { source: 'partner', messageTypes: ['order.placed'] }],
  ['PASS', 'an inbox whose consumer has no handler', { source: 'partner', consumer: 'audit' }],
  ['PASS', "the service's own inbox", { source: 'orders' }],
])('%s for %s', (answer, _, inbox) => {
  const found = findings(
    () => ({ source: 'orders', inboxes: [inbox] }),
    (relaybox) => relaybox.addHandler('Refund', { messageType: 'refund.issue', code }),
  );
  expect(answerOn(found, 'senders ·')).toBe(answer);
});

test('an own source that only the deployment knows needs no list', () => {
  const found = findings(
    (stack) => {
      const source = new CfnParameter(stack, 'Source').valueAsString;
      return { source, inboxes: [{ source }] };
    },
    (relaybox) => relaybox.addHandler('Refund', { messageType: 'refund.issue', code }),
  );
  expect(answerOn(found, 'senders ·')).toBe('PASS');
});

test('the finding names the inbox and the exposed types, and can be accepted', () => {
  const failures = (reasons: readonly string[]) =>
    failuresOf('senders', (app) => {
      const acceptedFindings = reasons.map((reason) => ({ check: 'senders', reason }) as const);
      const relaybox = service(app, 'Shop', () => ({ inboxes: [{ source: 'partner' }], acceptedFindings }));
      relaybox.addHandler('Refund', { messageType: 'refund.issue', code });
    });
  expect(failures([])).toEqual([expect.stringMatching(/inbox of partner\n.*refund\.issue/)]);
  expect(failures(['It is our own database'])).toEqual([]);
});
