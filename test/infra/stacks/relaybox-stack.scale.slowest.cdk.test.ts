import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { answerOn, databaseIn, findings } from '../../support/infra/findings.ts';
import { addHandlers, addSmallSystem } from '../../support/infra/systems.ts';
import { theApp } from '../../support/infra/the-app.ts';

const inboxes = [{ source: 'payments', messageTypes: ['paid'] }];

test('the ready app holds forty types in forty functions', () => {
  const stack = theApp({ 'relaybox:inboxes': inboxes, 'relaybox:instanceType': 'm7g.xlarge' });
  addHandlers(stack.relaybox, 40);
  const template = Template.fromStack(stack);
  expect(Object.keys(template.toJSON()['Resources']).length).toBeLessThanOrEqual(500);
  expect(JSON.stringify(template.toJSON(), undefined, 1).length).toBeLessThan(1_000_000);
});

test('two hundred types fit in five functions', () => {
  expect(
    answerOn(
      findings(
        () => ({ inboxes }),
        (relaybox) => addHandlers(relaybox, 5, 40),
      ),
      'limits',
    ),
  ).toBe('PASS');
});

test('beyond the limits, the findings give the figures', () => {
  const found = findings(
    () => ({ inboxes }),
    (relaybox) => addHandlers(relaybox, 52, 8),
  ).join();
  expect(found).toMatch(/The stack has 5\d\d resources. CloudFormation allows at most 500/);
  expect(found).toMatch(
    /about [45],\d+ bytes. Lambda allows at most 4,096 bytes. The largest variable is RELAYBOX_INBOX_WAKE_QUEUES/,
  );
});

test('a small system fits a database of 80 connections', () => {
  const found = findings(
    (stack) => ({
      inboxes: [...inboxes, { source: 'stock', messageTypes: ['counted'] }],
      database: databaseIn(stack, { maxConnections: 80 }),
    }),
    addSmallSystem,
  );
  expect(answerOn(found, 'connections')).toBe('PASS');
  expect(found.join()).toContain('up to 62 connections');
});
