import { type App, Fn, aws_lambda as lambda, Stack, type StackProps, Stage } from 'aws-cdk-lib';
import type { Construct } from 'constructs';
import { expect, test } from 'vitest';
import type { SecretDatabaseOptions } from '../../../infra/index.ts';
import { databaseIn, env } from '../../support/infra/findings.ts';
import { inline as code } from '../../support/infra/inline.ts';
import { failuresOf, problemsOf, service } from '../../support/infra/services.ts';

/** A service with its own database, which may open 50 of the server's 64 connections. */
function busy(
  scope: Construct,
  name: string,
  options: Partial<SecretDatabaseOptions> = {},
  props?: StackProps,
): void {
  const relaybox = service(
    scope,
    name,
    (stack) => ({
      destinations: {},
      database: databaseIn(stack, { databaseName: name, maxConnections: 64, ...options }),
    }),
    props,
  );
  const runtime = lambda.Runtime.NODEJS_24_X;
  const api = new lambda.Function(Stack.of(relaybox), 'Api', { code, runtime, handler: 'index.handler' });
  relaybox.grantProduce(api, { maxConcurrency: 40, connections: 1 });
}

/** Both services on one server, unless their options differ. */
function two(first: Partial<SecretDatabaseOptions>, second = first): (app: App) => void {
  return (app) => {
    busy(app, 'Orders', first);
    busy(app, 'Billing', second);
  };
}

test('services that exceed one server together fail the synth, which names each share', () => {
  const found = failuresOf('connections', two({}));
  expect(found).toHaveLength(2);
  expect(found[0]).toMatchInlineSnapshot(`
    "FAIL connections · Orders/Db
        2 Relaybox constructs share this server, where up to 100 connections may be open (Orders/Relaybox: 50; Billing/Relaybox: 50). That is more than 51, which is 80% of the database's limit of 64, so a burst in one service can lock the others out.
        Fix: lower parallelism or maxConcurrency in these constructs, or use a server that allows 125 connections."
  `);
});

test('stacks without an env that read one export only get a warning', () => {
  const found = problemsOf('connections', (app) => {
    for (const name of ['Dev', 'Prod']) busy(app, name, { hostname: Fn.importValue('host') }, {});
  });
  const warning = expect.stringMatching(/^WARNING .*up to 100 connections.*give each its env instead/s);
  expect(found).toEqual([warning, warning]);
});

test('the later of two stages reports the sum', () => {
  const found = failuresOf('connections', (app) => {
    for (const stage of ['Live', 'Preview']) busy(new Stage(app, stage, { env }), 'Orders');
  });
  expect(found).toEqual([expect.stringContaining('(Preview/Orders/Relaybox: 50; Live/Orders/Relaybox: 50)')]);
});

test('other applications count once', () => {
  expect(problemsOf('connections', two({ maxConnections: 150, otherConnections: 20 }))).toEqual([]);
  expect(failuresOf('connections', two({ maxConnections: 150, otherConnections: 21 }))[0]).toContain(
    'up to 121 connections',
  );
});

test('a limit that is not known must cover all services', () => {
  const [found] = problemsOf('connections', two({ maxConnections: undefined as never }));
  expect(found).toMatch(/^UNKNOWN .*must be at least 125/s);
});

test('services on different servers have a budget each', () => {
  expect(problemsOf('connections', two({}, { hostname: 'other' }))).toEqual([]);
});
