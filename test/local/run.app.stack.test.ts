import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { EventBridgeClient, PutEventsCommand } from '@aws-sdk/client-eventbridge';
import {
  App,
  aws_apigatewayv2 as apigateway,
  Duration,
  aws_events as events,
  aws_apigatewayv2_integrations as integrations,
  aws_lambda as lambda,
  NestedStack,
  aws_apigateway as rest,
  Stack,
  aws_s3 as s3,
  aws_sns as sns,
  aws_lambda_event_sources as sources,
  aws_sqs as sqs,
  aws_events_targets as targets,
} from 'aws-cdk-lib';
import { buildSync } from 'esbuild';
import { expect, it } from 'vitest';
import { localClient } from '../../local/stand-ins/sqs.ts';
import { local } from '../support/local.ts';

const folder = () => mkdtempSync(join(tmpdir(), 'local-app-'));

function inline(stack: Stack, id: string, body: string): lambda.Function {
  const code = lambda.Code.fromInline(`exports.main = async (event) => { ${body} };`);
  return new lambda.Function(stack, id, {
    runtime: lambda.Runtime.NODEJS_24_X,
    handler: 'index.main',
    code,
    timeout: Duration.seconds(30),
  });
}

async function started(args: readonly string[], cwd?: string) {
  const run = local(['--port', '0', '--json', ...args], cwd);
  const [line] = await run.says(/^\{"http".*\}$/m);
  return { ...run, at: JSON.parse(line) as { http: string; eventBridge: string; skipped: string[] } };
}

it('runs rules, topics, queues and routes across stacks, and names what it cannot run', async () => {
  const app = new App({ outdir: folder() });
  const base = new Stack(app, 'Base');
  const eventBus = new events.EventBus(base, 'Bus', { eventBusName: 'Bus' });
  new s3.Bucket(base, 'Files');
  const shop = new Stack(app, 'Shop');
  const inner = new NestedStack(shop, 'Inner');
  const topic = new sns.Topic(inner, 'Large');
  const dead = new sqs.Queue(shop, 'Dead');
  const queue = new sqs.Queue(shop, 'Work', {
    visibilityTimeout: Duration.seconds(1),
    deadLetterQueue: { queue: dead, maxReceiveCount: 1 },
  });
  for (const id of ['One', 'Two']) {
    new events.Rule(shop, id, {
      eventBus,
      eventPattern: { source: ['shop'] },
      targets: [new targets.SqsQueue(queue)],
    });
  }
  new events.Rule(shop, 'Over8', {
    eventBus,
    eventPattern: { detail: { n: events.Match.greaterThan(8) } },
    targets: [new targets.SnsTopic(topic, { message: events.RuleTargetInput.fromEventPath('$.detail') })],
  });
  const failsOn3 = `for (const r of event.Records) console.log('work', r.messageId);
    return { batchItemFailures: event.Records.filter((r) => r.body.includes('"n":3')).map((r) => ({ itemIdentifier: r.messageId })) }`;
  inline(shop, 'Worker', failsOn3).addEventSource(
    new sources.SqsEventSource(queue, { reportBatchItemFailures: true }),
  );
  inline(
    shop,
    'Burier',
    "for (const r of event.Records) console.log('dead', JSON.parse(r.body).detail.n)",
  ).addEventSource(new sources.SqsEventSource(dead));
  inline(inner, 'Listener', "console.log('heard', event.Records[0].Sns.Message)").addEventSource(
    new sources.SnsEventSource(topic),
  );
  const integration = new integrations.HttpLambdaIntegration(
    'Get',
    inline(shop, 'Getter', 'return event.pathParameters.id'),
  );
  new apigateway.HttpApi(shop, 'Api').addRoutes({ path: '/orders/{id}', integration });
  const echo = inline(
    shop,
    'Echo',
    "return { statusCode: 201, multiValueHeaders: { 'x-n': [1, 2] }, body: JSON.stringify(event) }",
  );
  const carts = new rest.RestApi(shop, 'Rest').root.addResource('carts');
  carts
    .addResource('{proxy+}')
    .addMethod('GET', new rest.LambdaIntegration(inline(shop, 'Bare', 'return 1')));
  carts.resourceForPath('{cart-id}/{line}').addMethod('ANY', new rest.LambdaIntegration(echo));
  carts.addMethod('PUT', new rest.MockIntegration());
  const mixed = new sqs.Queue(shop, 'Mixed');
  new events.Rule(shop, 'All', {
    eventBus,
    eventPattern: { source: ['shop'] },
    targets: [new targets.SqsQueue(mixed)],
  });
  const filters = [2, 9].map((n) => lambda.FilterCriteria.filter({ body: { detail: { n: [n] } } }));
  inline(
    shop,
    'Picky',
    "for (const r of event.Records) console.log('picked', JSON.parse(r.body).detail.n)",
  ).addEventSource(new sources.SqsEventSource(mixed, { filters }));

  const { at, says, output } = await started(['--app', app.synth().directory, '--no-watch']);
  expect(at.skipped).toEqual(['a target of PUT /carts', 'AWS::S3::Bucket']);
  const Entries = Array.from({ length: 10 }, (_, n) => ({
    EventBusName: 'Bus',
    Source: 'shop',
    DetailType: 't',
    Detail: JSON.stringify({ n }),
  }));
  await new EventBridgeClient(localClient(at.eventBridge)).send(new PutEventsCommand({ Entries }));
  await says(/heard \{"n":9\}/);
  await says(/dead 3/);
  await says(/picked 9/);
  expect(output.text.match(/picked \d/g)).toEqual(['picked 2', 'picked 9']);
  const cart = await fetch(`${at.http}/carts/7/1?tag=a&tag=b`, { headers: { 'X-Tenant': 'acme' } });
  expect([cart.status, cart.headers.get('x-n')]).toEqual([201, '1, 2']);
  expect(await cart.json()).toMatchObject({
    httpMethod: 'GET',
    resource: '/carts/{cart-id}/{line}',
    pathParameters: { 'cart-id': '7', line: '1' },
    headers: { 'X-Tenant': 'acme' },
    multiValueQueryStringParameters: { tag: ['a', 'b'] },
    body: null,
  });
  expect((await fetch(`${at.http}/carts/7`)).status).toBe(502);
  // Two rules deliver each of ten events to the same queue.
  await says(/(│ work (?:(?!│ work )[\s\S])*){20}/);
  expect(await (await fetch(`${at.http}/orders/42`)).json()).toBe('42');
  expect((await fetch(`${at.http}/orders/42`, { headers: { origin: 'https://example.com' } })).status).toBe(
    403,
  );
  expect((await fetch(`${at.http}/invoke/Getter`, { method: 'POST' })).status).toBe(502);
  await says(/TypeError.*\n +at .*index\.cjs:1/);
});

it('rebuilds and reloads when a source changes, and survives a failed synth', async () => {
  const project = folder();
  const stack = new Stack(new App({ outdir: join(project, 'cdk.out') }), 'Shop');
  inline(stack, 'Hello', "return 'first'");
  App.of(stack)?.synth();
  writeFileSync(join(project, 'cdk.json'), JSON.stringify({ app: `"${process.execPath}" app.cjs` }));
  const { at, says, child, ended } = await started(['--app', 'cdk.out'], project);
  const hello = async () => await (await fetch(`${at.http}/invoke/Hello`, { method: 'POST' })).json();

  writeFileSync(join(project, 'app.cjs'), 'not JavaScript');
  await says(/The synth failed/);
  expect(await hello()).toBe('first');

  writeFileSync(
    join(project, 'app.cjs'),
    `const { App, Stack, aws_lambda: { Function, Runtime, Code } } = require(${JSON.stringify(resolve('node_modules/aws-cdk-lib'))});
    const code = Code.fromInline("exports.main = async () => 'second'");
    new Function(new Stack(new App(), 'Shop'), 'Hello', { runtime: Runtime.NODEJS_24_X, handler: 'index.main', code });`,
  );
  await says(/Reloaded/);
  expect(await hello()).toBe('second');
  child.kill('SIGINT');
  expect(await ended).toBe(0);
});

it('runs migrations as the test box does, and maps the stack of a CommonJS bundle', async () => {
  const project = folder();
  mkdirSync(join(project, 'db'));
  const files = {
    'db/2_create.sql': 'CREATE TABLE orders ()',
    'db/2_create.down.sql': 'DROP TABLE orders',
    'db/10_alter.sql': 'ALTER TABLE orders ADD id int',
    'bug.ts': "\nexport const main = () => { throw new Error('bug'); };",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
  const outfile = 'cdk.out/bundle/index.js';
  buildSync({ absWorkingDir: project, entryPoints: ['bug.ts'], outfile, format: 'cjs', sourcemap: true });
  const app = new App({ outdir: join(project, 'cdk.out') });
  const code = lambda.Code.fromAsset(join(project, 'cdk.out/bundle'));
  new lambda.Function(new Stack(app, 'Shop'), 'Bug', {
    runtime: lambda.Runtime.NODEJS_24_X,
    handler: 'index.main',
    code,
  });
  const { at, says } = await started(['--app', app.synth().directory, '--migrations', 'db'], project);
  await fetch(`${at.http}/invoke/Bug`, { method: 'POST' });
  expect((await says(/Error: bug\n.*/))[0]).toContain(join(project, 'bug.ts:2:'));
});
