import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import {
  type App,
  aws_apigatewayv2 as apigateway,
  Duration,
  aws_apigatewayv2_integrations as integrations,
  aws_lambda as lambda,
  aws_secretsmanager as secrets,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { Database, Destination, handlerCode } from '../../../infra/index.ts';
import { createRelay, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';
import { extract } from '../../support/guides.ts';
import { isolated, part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';
import { local } from '../../support/local.ts';
import { until } from '../../support/until.ts';

const code = lambda.Code.fromInline('exports.handler = async () => {};');
const destinations = { partner: Destination.custom() };

/** A partner that answers with the status in the payload, or with `down` while that is set. */
async function partnerServer() {
  const partner = { down: 0, url: '', calls: [] as { key: unknown; status: number }[] };
  const server = createServer(async (request, response) => {
    const { status = 200 } = JSON.parse((await text(request)) || '{}');
    partner.calls.push({ key: request.headers['idempotency-key'], status: partner.down || status });
    response.writeHead(partner.down || status, { location: '/' }).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return Object.assign(partner, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
}

test('a custom destination reaches the relay, its role and the producers, and passes the checks', () => {
  const parts = part();
  const key = secrets.Secret.fromSecretNameV2(parts.stack, 'Key', 'partner-key');
  const partner = Destination.custom({
    maxMessageSizeBytes: 500,
    onFailedKey: 'skip',
    keyed: true,
    grant: (relay) => key.grantRead(relay),
  });
  const { relay, environmentOfProducers } = relayboxIn(parts, { destinations: { partner }, relay: { code } });
  expect(synthProblems(parts)).toBe('');
  const template = Template.fromStack(parts.stack);
  template.hasResourceProperties('AWS::Lambda::Function', {
    Code: { ZipFile: 'exports.handler = async () => {};' },
    Environment: {
      Variables: { RELAYBOX_DESTINATIONS: '{"partner":{"onFailedKey":"skip","type":"custom"}}' },
    },
  });
  const policies = Object.values(template.findResources('AWS::IAM::Policy'));
  expect(
    policies
      .filter((each) => JSON.stringify(each).includes('partner-key'))
      .map((each) => each.Properties.Roles),
  ).toEqual([[parts.stack.resolve(relay.function.role?.roleName)]]);
  expect(JSON.parse(parts.stack.resolve(environmentOfProducers.RELAYBOX_DESTINATION_LIMITS))).toEqual({
    // The previous release's producers refuse a type that they don't know.
    partner: { type: 'sqs', custom: true, maxBytes: 500 },
  });
});

test('the synth refuses a custom destination on the built-in relay, a bad name and a bad limit', () => {
  expect(() => relayboxIn(part(), { destinations })).toThrow(/partner.*relay\.entry/);
  expect(() => Destination.custom({ maxMessageSizeBytes: 0 })).toThrow('maxMessageSizeBytes');
  const parts = part();
  relayboxIn(parts, { destinations: { 'a b': Destination.custom() }, relay: { code } });
  expect(synthProblems(parts)).toContain('destination a b');
});

test('the synth warns of a custom destination in subnets without a NAT', () => {
  const parts = part();
  const vpc = isolated(parts);
  for (const name of ['sqs', 'secretsmanager'])
    vpc.addInterfaceEndpoint(name, { service: { name, port: 443, privateDnsDefault: true } });
  const secret = new secrets.Secret(parts.stack, 'Login');
  const database = Database.fromSecret(secret, { databaseName: 'app', hostname: 'db.internal', vpc });
  relayboxIn(parts, { database, destinations, relay: { code } });
  expect(synthProblems(parts)).toContain('destination partner');
});

test("the guide's publisher fails what the partner rejects, and charges nothing for an outage", async () => {
  const partner = await partnerServer();
  const box = await testRelaybox({ url: inject('postgresUrl') });
  onTestFinished(() => box.close().then(() => void vi.unstubAllEnvs()));
  vi.stubEnv('RELAYBOX_DATABASE_URL', box.url);
  vi.stubEnv('RELAYBOX_DESTINATIONS', '{"partner":{"type":"custom"}}');
  vi.stubEnv('RELAYBOX_BREAKER', '{"firstSeconds":0,"maxSeconds":0.01}');
  vi.stubEnv('PARTNER_URL', partner.url);
  const { handler } = await import(`${extract('use-your-own-publisher')}/relay.ts`);
  const add = (payload: object) =>
    withTransaction(({ outbox }) =>
      outbox.add({ destination: 'partner', messageType: 'order.placed', payload, maxRetries: 0 }),
    );
  const rows = () => box.query('SELECT state, retry_count FROM outbox_messages ORDER BY sequence');
  const waiting = [{ state: 0, retry_count: 0 }];
  const { id } = await add({});

  // A relay without the publisher leaves the message alone.
  await createRelay()({});
  expect([await rows(), partner.calls]).toEqual([waiting, []]);
  for (const status of [503, 500, 302]) {
    partner.down = status;
    await until(
      () => handler({}).then(() => partner.calls.at(-1)?.status),
      (last) => last === status,
      60_000,
    );
    expect(await rows()).toEqual(waiting);
  }
  partner.down = 0;
  const refused = await add({ status: 422 });
  const ended = await until(
    () => handler({}).then(rows),
    (all) => all.every(({ state }) => state !== 0),
    60_000,
  );
  expect(ended).toMatchObject([{ state: 2 }, { state: 3 }]);
  expect(new Set(partner.calls.map(({ key }) => key))).toEqual(new Set([id, refused.id]));
});

test('under relaybox local, a message reaches the partner across an outage, and a large one is refused', async () => {
  const partner = await partnerServer();
  const folder = extract('use-your-own-publisher');
  writeFileSync(
    `${folder}/place.ts`,
    `import { withTransaction } from ${JSON.stringify(resolve('shared/lambda/postgres/index.ts'))};
    export const handler = ({ body }) =>
      withTransaction(({ outbox }) => outbox.add({ destination: 'partner', messageType: 'placed', payload: { body } }))
        .catch(({ name }) => ({ name }));`,
  );
  const parts = part();
  const relaybox = relayboxIn(parts, {
    inboxes: [],
    destinations: { partner: Destination.custom({ maxMessageSizeBytes: 100 }) },
    relay: { entry: `${folder}/relay.ts`, environment: { PARTNER_URL: partner.url } },
  });
  const place = new lambda.Function(parts.stack, 'Place', {
    runtime: lambda.Runtime.NODEJS_24_X,
    handler: 'index.handler',
    code: handlerCode(`${folder}/place.ts`),
    timeout: Duration.seconds(30),
    vpc: parts.vpc,
  });
  relaybox.grantProduce(place);
  const integration = new integrations.HttpLambdaIntegration('Place', place);
  new apigateway.HttpApi(parts.stack, 'Api').addRoutes({ path: '/orders', integration });
  const { directory } = (parts.stack.node.root as App).synth();

  const run = local(['--app', directory, '--port', '0', '--json'], folder);
  const { http } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  const post = async (body: string) => (await fetch(`${http}/orders`, { method: 'POST', body })).json();
  expect(await post('x'.repeat(100))).toEqual({ name: 'MessageRefused' });
  partner.down = 503;
  const { id } = await post('small');
  await until(() => partner.calls.length, Boolean, 90_000);
  partner.down = 0;
  await until(() => partner.calls.at(-1)?.status === 200, Boolean, 90_000);
  expect([partner.calls[0], partner.calls.at(-1)]).toEqual([
    { key: id, status: 503 },
    { key: id, status: 200 },
  ]);
  run.child.kill('SIGINT');
  await run.ended;
});
