import { Duration, aws_kms as kms, type aws_lambda as lambda } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, test } from 'vitest';
import { alarmTopicIn } from '../../support/infra/alarm-topic.ts';
import { part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { findings } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';

const idOf = (fn: lambda.Function) => fn.stack.getLogicalId(fn.node.defaultChild as lambda.CfnFunction);
const resourceOf = (fn: lambda.Function) => Template.fromStack(fn.stack).toJSON().Resources[idOf(fn)];

test("a producer has a handler's settings, its own login, and an alarm", () => {
  const parts = part();
  const { stack } = parts;
  const relaybox = relayboxIn(parts, {
    logins: {},
    logRetention: 7,
    tracing: true,
    logEncryptionKey: new kms.Key(stack, 'Key'),
    alarmTopic: alarmTopicIn(stack),
    monitoring: {},
  });
  const fn = relaybox.addProducer('Api', { code, expectedConcurrency: 10 });
  const handler = relaybox.addHandler('Invoice', { messageType: 'order.placed', code });

  const { Properties, DependsOn } = resourceOf(fn);
  const { Runtime, Architectures, VpcConfig, TracingConfig } = resourceOf(handler.function).Properties;
  expect(Properties).toMatchObject({
    Runtime,
    Architectures,
    VpcConfig,
    TracingConfig,
    MemorySize: 512,
    Timeout: 25,
  });
  expect(Properties.ReservedConcurrentExecutions).toBeUndefined();
  expect(Properties.Environment.Variables).toEqual(stack.resolve(relaybox.environmentOfProducers));
  expect(DependsOn).toContainEqual(expect.stringContaining('MigrationTrigger'));
  const template = Template.fromStack(stack);
  const logs = template.toJSON().Resources[Properties.LoggingConfig.LogGroup.Ref];
  expect(logs.Properties).toMatchObject({ RetentionInDays: 7, KmsKeyId: expect.anything() });
  expect(JSON.stringify(template.findResources('AWS::CloudWatch::Alarm'))).toContain(idOf(fn));
  expect(synthProblems(parts)).toBe('');
});

test('a producer has time for a sleeping database, unless its props say otherwise', () => {
  const relaybox = relayboxIn(part(), { sleep: true, inboxes: [] });
  const usual = relaybox.addProducer('Api', { code });
  const sized = relaybox.addProducer('Import', {
    code,
    timeout: Duration.minutes(2),
    memorySize: 1024,
    reservedConcurrentExecutions: 3,
    environment: { BUCKET: 'uploads' },
  });
  expect(resourceOf(usual).Properties.Timeout).toBe(65);
  expect(resourceOf(sized).Properties).toMatchObject({
    Timeout: 120,
    MemorySize: 1024,
    ReservedConcurrentExecutions: 3,
    Environment: { Variables: { BUCKET: 'uploads' } },
  });
});

test('the budget counts each producer once, and asks for a concurrency that it lacks', () => {
  const found = findings(
    () => ({}),
    (relaybox) => {
      relaybox.grantProduce(relaybox.addProducer('Api', { code, expectedConcurrency: 6000 }));
      relaybox.addProducer('Pooled', { code, reservedConcurrentExecutions: 100, connections: 3 });
      relaybox.addProducer('Unknown', { code });
      expect(relaybox.producers).toHaveLength(3);
    },
  ).join('\n');
  expect(found).toContain('Api/Function: 6000 × 1');
  expect(found).toContain('Pooled/Function: 100 × 3');
  expect(found).toMatch(/UNKNOWN connections · App\/Relaybox\/Unknown.*\n.*\n.*expectedConcurrency/);
});

test.each([
  [undefined, 'needs `entry` or `code`'],
  [{}, 'needs `entry` or `code`'],
  [{ code, function: {} }, 'call `grantProduce`'],
  [{ code, expectedConcurrency: -1 }, 'expectedConcurrency'],
  [{ code, connections: 0.5 }, 'connections'],
])('props that cannot work are refused (%#)', (props, error) => {
  expect(() => relayboxIn(part()).addProducer('Api', props as never)).toThrow(error);
});
