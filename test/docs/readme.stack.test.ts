import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { App, aws_ec2 as ec2, aws_rds as rds, Stack, aws_sns as sns } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { synthWarnings } from '../../local/assembly/warnings.ts';
import { query } from '../../local/database/database.ts';
import { extract } from '../support/guides.ts';
import { local } from '../support/local.ts';

/** Runs the block of CDK code in a stack that has what the README asks for. Returns the assembly's folder. */
async function synthesise(folder: string): Promise<string> {
  const code = readFileSync(`${folder}/4.ts`, 'utf8')
    .replace('\n\n', '\nexport function write({ cluster, alarmTopic }) {\n')
    .replaceAll(/'([\w-]+\.ts|migrations)'/g, `'${folder}/$1'`);
  writeFileSync(`${folder}/stack.ts`, `${code}}`);
  const { write } = await import(`${folder}/stack.ts`);
  const app = new App();
  const stack = new Stack(app, 'Shop');
  const cluster = new rds.DatabaseCluster(stack, 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_17_7 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    vpc: new ec2.Vpc(stack, 'Vpc'),
  });
  write.call(stack, { cluster, alarmTopic: new sns.Topic(stack, 'Alarms') });
  return app.synth().directory;
}

test("the README's blocks synthesise without a warning, and turn an order into an invoice", async () => {
  const folder = extract('../../README');
  mkdirSync(`${folder}/migrations`);
  writeFileSync(
    `${folder}/migrations/1.sql`,
    'CREATE TABLE orders (id text); CREATE TABLE invoices (order_id text)',
  );
  const app = await synthesise(folder);
  expect(synthWarnings(app)).toEqual([]);

  const run = local(['--app', app, '--port', '0', '--no-watch', '--json'], folder);
  const { http, databases } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  const response = await fetch(`${http}/invoke/PlaceOrder`, { method: 'POST', body: '{"orderId":"A1"}' });
  expect(response.status).toBe(200);
  await expect
    .poll(() => query('postgres', databases[0].url, 'SELECT order_id FROM invoices'), {
      timeout: 180_000,
      interval: 500,
    })
    .toEqual([{ order_id: 'A1' }]);
  run.child.kill('SIGINT');
  expect(await run.ended).toBe(0);
});
