import { aws_lambda as lambda, Stack } from 'aws-cdk-lib';
import { describe, expect, test } from 'vitest';
import type { Relaybox } from '../../../infra/index.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { failuresOf, problemsOf, service } from '../../support/infra/services.ts';

const { NODEJS_20_X, NODEJS_22_X, NODEJS_24_X, PYTHON_3_13 } = lambda.Runtime;

function own(relaybox: Relaybox, id: string, runtime: lambda.Runtime): lambda.Function {
  return new lambda.Function(Stack.of(relaybox), id, { code, runtime, handler: 'index.handler' });
}

/** The functions whose runtime stops the synth. */
function refused(change: (relaybox: Relaybox) => void): string[] {
  return failuresOf('runtime', (app) => change(service(app, 'Shop'))).map(
    (text) => text.split(/\s/)[3] ?? '',
  );
}

describe('runtime', () => {
  test('fails for each kind of function on a Node below 24', () => {
    const found = refused((relaybox) => {
      relaybox.addHandler('H', { messageType: 'a', function: own(relaybox, 'Handler', NODEJS_22_X) });
      relaybox.addConsumer('C', { source: 'a', function: own(relaybox, 'Consumer', NODEJS_20_X) });
      relaybox.grantProduce(own(relaybox, 'Api', NODEJS_22_X));
      relaybox.grantProduce(own(relaybox, 'Aliased', NODEJS_22_X).addAlias('live'));
    });
    expect(found).toEqual(['Shop/Handler', 'Shop/Consumer', 'Shop/Api', 'Shop/Aliased/Aliaslive']);
  });

  test('accepts Node 24, another language and an imported function', () => {
    const found = refused((relaybox) => {
      relaybox.grantProduce(own(relaybox, 'Api', NODEJS_24_X));
      relaybox.grantProduce(own(relaybox, 'Python', PYTHON_3_13));
      relaybox.grantProduce(lambda.Function.fromFunctionName(relaybox, 'Theirs', 'theirs'));
    });
    expect(found).toEqual([]);
  });
});

test('memory warns only of a function that has both source maps and 128 MB', () => {
  const entry = 'functions/postgres.ts';
  const found = problemsOf('memory', (app) => {
    const relaybox = service(app, 'Shop', (stack) => {
      stack.node.setContext('aws:cdk:bundling-stacks', []);
      return {};
    });
    relaybox.addHandler('Small', { messageType: 'a', entry, memorySize: 128 });
    relaybox.addHandler('Larger', { messageType: 'b', entry, memorySize: 256 });
    relaybox.addHandler('Bare', { messageType: 'c', entry, memorySize: 128, bundling: { sourceMap: false } });
  });
  expect(found).toEqual([expect.stringContaining('memory · Shop/Relaybox/Small/Function')]);
});
