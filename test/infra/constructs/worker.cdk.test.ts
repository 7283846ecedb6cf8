import { Annotations, Duration, aws_lambda as lambda, aws_s3 as s3 } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { inline as code } from '../../support/infra/inline.ts';

test("a passed function that keeps Lambda's 3 s by default gets a warning, which can be acknowledged", () => {
  const parts = part();
  const props = { code, runtime: lambda.Runtime.NODEJS_24_X, handler: 'index.handler', vpc: parts.vpc };
  const own = (id: string, more = {}) => new lambda.Function(parts.stack, id, { ...props, ...more });
  const relaybox = relayboxIn(parts, {
    inboxes: [{ source: 'orders-service', ingest: { function: own('Ingest') } }],
  });
  const handle = (id: string, more = {}) =>
    relaybox.addHandler(id, {
      messageType: id,
      function: own(id, more),
      parallelism: 1,
      timeout: Duration.minutes(2),
    }).function;

  relaybox.addConsumer('Consumer', { source: 'b', function: own('Consumer') });
  handle('Handler');
  handle('Short', { timeout: Duration.seconds(3) });
  (handle('Overridden').node.defaultChild as lambda.CfnFunction).addPropertyOverride('Timeout', 30);
  Annotations.of(handle('Accepted')).acknowledgeWarning('relaybox:no-timeout');
  relaybox.grantProduce(own('Producer'));

  expect(
    synthProblems(parts)
      .match(/\w+(?= has no timeout)/g)
      ?.sort(),
  ).toEqual(['Consumer', 'Handler', 'Ingest']);
});

test('a durable function fails the synth wherever Relaybox triggers it, however it became one', () => {
  const parts = part();
  const durableConfig = { executionTimeout: Duration.minutes(10) };
  const props = { code, runtime: lambda.Runtime.NODEJS_24_X, handler: 'index.handler', vpc: parts.vpc };
  const own = (id: string) =>
    new lambda.Function(parts.stack, id, { ...props, timeout: Duration.seconds(30), durableConfig });
  const relaybox = relayboxIn(parts, {
    inboxes: [{ source: 'orders-service', ingest: { function: own('Ingest') } }],
  });
  relaybox.addHandler('Handler', { messageType: 'a', function: own('Handler'), parallelism: 1 });
  relaybox.addConsumer('Consumer', { source: 'b', function: own('Consumer') });
  relaybox.grantProduce(own('Producer'));
  const relay = relaybox.relay.function.node.defaultChild as lambda.CfnFunction;
  relay.addPropertyOverride('DurableConfig', { ExecutionTimeout: 60 });

  expect(synthProblems(parts)).toContain('Validation failed');
  expect(
    synthProblems(parts)
      .match(/\S+(?= is a durable function)/g)
      ?.sort(),
  ).toEqual(['App/Consumer', 'App/Handler', 'App/Ingest', relaybox.relay.function.node.path]);
});

test('a Web Function is refused as a handler, and grantProduce names the way that works for it', () => {
  const parts = part();
  const relaybox = relayboxIn(parts);
  const web = new lambda.WebFunction(parts.stack, 'Web', {
    code: lambda.WebFunctionCode.fromBucket(
      s3.Bucket.fromBucketName(parts.stack, 'Code', 'code'),
      'a.zip',
      '1',
    ),
    runtime: lambda.WebFunctionRuntime.NODEJS_24_X,
    defaultEndpointAuth: lambda.WebFunctionAuthType.IAM_AUTH,
  }) as unknown as lambda.Function;
  relaybox.grantProduce(web, { maxConcurrency: 1, connections: 1 });

  expect(synthProblems(parts)).toMatch(/App\/Web is a Web Function.*addExternalFunction/);
  expect(synthProblems(parts)).not.toContain('addEnvironment');
  expect(() => relaybox.addHandler('H', { messageType: 'a', function: web })).toThrow('is a Web Function');
});

test('code beside an entry is refused', () => {
  const props = { messageType: 'paid', entry: 'nowhere.ts', code };
  expect(() => relayboxIn(part()).addHandler('Paid', props)).toThrow('has `code` and `entry`');
});
