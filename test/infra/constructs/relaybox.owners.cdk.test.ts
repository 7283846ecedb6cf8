import { App, Duration, Stack } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { type Build, service } from '../../support/infra/services.ts';

/** The settings that the relay and a handler read from their deployed variables. */
function deployed(build: Build, handler = {}) {
  const relaybox = service(new App(), 'Orders', (stack) => ({ serviceName: 'Orders-live', ...build(stack) }));
  relaybox.addHandler('Paid', { messageType: 'paid', code, ...handler });
  const functions = Object.values(
    Template.fromStack(Stack.of(relaybox)).findResources('AWS::Lambda::Function'),
  );
  const settingsWith = (variable: string) => {
    const all = functions.map(({ Properties }) => Properties.Environment?.Variables ?? {});
    const plain = Object.entries(all.find((each) => variable in each)).filter(
      ([name, value]) => typeof value === 'string' && name !== 'RELAYBOX_DATABASE',
    );
    return readSettings(Object.fromEntries(plain) as Record<string, string>, { ownStore: true });
  };
  return {
    relay: settingsWith('RELAYBOX_DESTINATIONS'),
    handler: settingsWith('RELAYBOX_HANDLER_PARALLELISM'),
  };
}

test("a handler with a service name of its own still records the construct's deployment", () => {
  const { relay, handler } = deployed(() => ({}), { environment: { POWERTOOLS_SERVICE_NAME: 'invoices' } });
  const deployment = { source: 'orders', serviceName: 'Orders-live', sharesTables: false };
  expect([relay, handler]).toMatchObject([deployment, deployment]);
});

test('an accepted finding reaches the workers', () => {
  const { relay, handler } = deployed(() => ({
    acceptedFindings: [{ check: 'shared-tables', reason: 'blue and green' }],
  }));
  expect([relay.sharesTables, handler.sharesTables]).toEqual([true, true]);
});

test('a handler that sweeps rarely knows its interval, so its record outlasts its silence', () => {
  expect(deployed(() => ({ sleep: true })).handler.relay.sweepSeconds).toBe(3600);
  expect(deployed(() => ({}), { sweepInterval: Duration.minutes(30) }).handler.relay.sweepSeconds).toBe(1800);
});

test('a release is named to maintain alone, so that it updates no other function', () => {
  const relaybox = service(new App(), 'Orders', () => ({ release: 'v7' }));
  relaybox.addHandler('Paid', { messageType: 'paid', code });
  const named = Template.fromStack(Stack.of(relaybox)).findResources('AWS::Lambda::Function', {
    Properties: { Environment: { Variables: { RELAYBOX_RELEASE: 'v7' } } },
  });
  expect(Object.keys(named)).toEqual([expect.stringContaining('Maintain')]);
});
