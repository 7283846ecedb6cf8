import { aws_lambda as lambda, Stack } from 'aws-cdk-lib';
import { describe, expect, test } from 'vitest';
import type { Relaybox } from '../../../infra/index.ts';
import { type Parts, part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { problemsOf, service } from '../../support/infra/services.ts';

const warm = { provisionedConcurrentExecutions: 2 };

function warnings(change: (relaybox: Relaybox) => unknown): string[] {
  return problemsOf('aliases', (app) =>
    change(service(app, 'Shop', () => ({ inboxes: [{ source: 'shop' }] }))),
  );
}

function api(stack: Stack, props: Partial<lambda.FunctionProps> = {}): lambda.Function {
  const runtime = lambda.Runtime.NODEJS_24_X;
  return new lambda.Function(stack, 'Api', { code, runtime, handler: 'index.handler', ...props });
}

describe('an alias that no trigger calls', () => {
  test.each<[string, (relaybox: Relaybox) => lambda.Function | undefined]>([
    ['a handler', (relaybox) => relaybox.addHandler('H', { messageType: 'a', code }).function],
    ['a consumer', (relaybox) => relaybox.addConsumer('C', { source: 'a', code }).function],
    ['the relay', ({ relay }) => relay.function],
    ['an ingest', ({ ingests }) => ingests[0]?.function],
    ['maintain', ({ maintain }) => maintain.function],
  ])('gets a warning on %s', (_, pick) => {
    expect(warnings((relaybox) => pick(relaybox)?.addAlias('live', warm))).toEqual([
      expect.stringMatching(/call \$LATEST .* never this alias\. You pay for its provisioned concurrency/),
    ]);
  });

  test('gets a warning without provisioned concurrency, because it shifts no traffic', () => {
    expect(warnings(({ relay }) => relay.function.addAlias('live'))).toEqual([
      expect.stringContaining('New code takes all messages at once'),
    ]);
  });

  test('a version gets a warning only with provisioned concurrency', () => {
    const found = warnings((relaybox) => {
      new lambda.Version(relaybox, 'Plain', { lambda: relaybox.relay.function });
      new lambda.Version(relaybox, 'Warm', { lambda: relaybox.maintain.function, ...warm });
    });
    expect(found).toEqual([expect.stringContaining('aliases · Shop/Relaybox/Warm')]);
  });

  test("a producer's alias is fine", () => {
    const found = warnings((relaybox) => {
      const fn = api(Stack.of(relaybox));
      fn.addAlias('live', warm);
      relaybox.grantProduce(fn);
    });
    expect(found).toEqual([]);
  });

  test('an alias is fine once the app has pointed the event source at it', () => {
    const found = warnings((relaybox) => {
      const fn = relaybox.addConsumer('C', { source: 'a', code }).function;
      const { functionArn } = fn.addAlias('live', warm);
      for (const child of fn.node.findAll()) {
        if (child instanceof lambda.CfnEventSourceMapping) child.functionName = functionArn;
      }
    });
    expect(found).toEqual([]);
  });
});

describe.each<[string, (fn: lambda.Function) => lambda.IFunction]>([
  ['an alias', (fn) => fn.addAlias('live')],
  ['a version', (fn) => fn.currentVersion],
])('%s in place of a function', (_, qualified) => {
  const inVpc = ({ stack, vpc }: Parts): lambda.IFunction => qualified(api(stack, { vpc }));

  test('is not called imported by grantProduce, which names the function to pass', () => {
    const parts = part();
    relayboxIn(parts).grantProduce(inVpc(parts), { maxConcurrency: 2, connections: 1 });
    const problems = synthProblems(parts);
    expect(problems).toContain('Pass its function, App/Api, to `grantProduce`');
    expect(problems).toContain('relaybox:qualified-function');
    expect(problems).not.toMatch(/(is|was) imported/);
  });

  test('is refused as the function of a handler or a consumer', () => {
    const parts = part();
    const relaybox = relayboxIn(parts);
    const given = { function: inVpc(parts) as lambda.Function };
    const reason = /is an alias or a version.*Pass App\/Api\./;
    expect(() => relaybox.addHandler('H', { ...given, messageType: 'a' })).toThrow(reason);
    expect(() => relaybox.addConsumer('C', given)).toThrow(reason);
  });
});
