import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import {
  App,
  Duration,
  aws_lambda as lambda,
  Stack,
  aws_secretsmanager as secrets,
  aws_lambda_event_sources as sources,
  aws_sqs as sqs,
} from 'aws-cdk-lib';
import { expect, onTestFinished, test } from 'vitest';
import { Database, Destination, handlerCode, Relaybox } from '../../infra/index.ts';
import { local } from '../support/local.ts';
import { scratchFolder } from '../support/scratch.ts';

const common = {
  runtime: lambda.Runtime.NODEJS_24_X,
  handler: 'index.handler',
  timeout: Duration.seconds(30),
};

/** A stack whose producer sends the name in its own table to a queue of its own. */
function service(app: App, name: string, entry: string): lambda.Function {
  const stack = new Stack(app, name);
  const queue = new sqs.Queue(stack, 'Out');
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: name,
    database: Database.fromSecret(secrets.Secret.fromSecretNameV2(stack, 'Secret', 'db'), {
      hostname: 'db.example.invalid',
      databaseName: `${name}_db`,
    }),
    tables: { schema: 'relaybox' },
    destinations: { events: Destination.queue(queue, { keyed: false }) },
  });
  const add = new lambda.Function(stack, 'Add', { ...common, code: handlerCode(entry) });
  relaybox.grantProduce(add);
  add.addFunctionUrl();
  const print = "exports.handler = async (e) => e.Records.forEach((r) => console.log('got', r.body))";
  new lambda.Function(stack, 'Reader', { ...common, code: lambda.Code.fromInline(print) }).addEventSource(
    new sources.SqsEventSource(queue),
  );
  return add;
}

test('two services with a database each keep their tables and their messages apart', async () => {
  const folder = scratchFolder();
  writeFileSync(
    `${folder}/add.ts`,
    `import { withTransaction } from ${JSON.stringify(resolve('shared/lambda/postgres/index.ts'))};
    export const handler = () => withTransaction(async ({ tx, outbox }) => {
      const { rows: [{ name }] } = await tx.query('SELECT name FROM owner');
      await outbox.add({ destination: 'events', messageType: 'hello', payload: { name } });
      return name;
    });`,
  );
  const app = new App({ outdir: `${folder}/cdk.out` });
  for (const name of ['orders', 'billing']) {
    writeFileSync(`${folder}/${name}.sql`, `CREATE TABLE owner AS SELECT '${name}' AS name`);
    service(app, name, `${folder}/add.ts`);
  }
  app.synth();
  const migrations = ['--migrations', 'orders=orders.sql', 'billing_db=billing.sql'];
  const { says, output, child, ended } = local(['--app', 'cdk.out', '--port', '0', ...migrations], folder);
  const [, http] = await says(/curl -s (\S+)\/invoke/);
  const post = async (path: string) => await (await fetch(`${http}/${path}`, { method: 'POST' })).text();

  expect(await post('invoke/orders-Add')).toContain('orders');
  expect(await post('billing-Add')).toContain('billing');
  await says(/orders-Reader .*got \{"name":"orders"\}/);
  await says(/billing-Reader .*got \{"name":"billing"\}/);
  expect(output.text).toMatch(
    /For billing, in billing:\n.*console --url \S+_billing_db_\w+ --schema relaybox\n/,
  );
  child.kill('SIGINT');
  expect(await ended).toBe(0);
});

test("a function that leaves the AWS SDK to Lambda's runtime gets Relaybox's copy", async () => {
  // Outside the repository, where no node_modules has the SDK.
  const folder = mkdtempSync(join(tmpdir(), 'local-sdk-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const code = scratchFolder();
  writeFileSync(
    `${code}/index.mjs`,
    'export const handler = async ({ name }) => typeof (await import(name)).SQSClient',
  );
  const stack = new Stack(new App({ outdir: `${folder}/cdk.out` }), 'Shop');
  new lambda.Function(stack, 'Module', { ...common, code: lambda.Code.fromAsset(code) });
  const script = 'exports.handler = async ({ name }) => typeof require(name).SQSClient';
  new lambda.Function(stack, 'Script', { ...common, code: lambda.Code.fromInline(script) });
  App.of(stack)?.synth();
  const { says, child, ended } = local(['--app', 'cdk.out', '--port', '0', '--no-watch'], folder);
  const [, http] = await says(/curl -s (\S+)\/invoke/);
  for (const fn of ['Module', 'Script']) {
    const load = async (name: string) =>
      await (await fetch(`${http}/invoke/${fn}`, { method: 'POST', body: JSON.stringify({ name }) })).text();
    expect(await load('@aws-sdk/client-sqs')).toBe('"function"');
    for (const name of ['pg', '@aws-sdk/client-none']) expect(await load(name)).toContain(`'${name}'`);
  }
  child.kill('SIGINT');
  await ended;
});
