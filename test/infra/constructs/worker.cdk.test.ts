import { Annotations, Duration, aws_lambda as lambda } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { inline as code } from '../../support/infra/inline.ts';

test("a passed function that keeps Lambda's 3 s by default gets a warning, which can be acknowledged", () => {
  const parts = part();
  const props = { code, runtime: lambda.Runtime.NODEJS_24_X, handler: 'index.handler', vpc: parts.vpc };
  const own = (id: string, more = {}) => new lambda.Function(parts.stack, id, { ...props, ...more });
  const relaybox = relayboxIn(parts, { inboxes: [{ source: 'a', ingest: { function: own('Ingest') } }] });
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
