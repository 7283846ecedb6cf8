import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { App, aws_ec2 as ec2, aws_rds as rds, Stack } from 'aws-cdk-lib';
import { extract } from './guides.ts';
import { alarmTopicIn } from './infra/alarm-topic.ts';

/** Runs the README's block of CDK code in a new stack, whose cluster has no `defaultDatabaseName`. */
export async function readmeStack(
  edit = (code: string) => code,
  name = 'Shop',
): Promise<{ app: App; folder: string }> {
  const folder = extract('../../README');
  mkdirSync(`${folder}/migrations`);
  writeFileSync(
    `${folder}/migrations/1.sql`,
    'CREATE TABLE orders (id text); CREATE TABLE invoices (order_id text)',
  );
  const code = edit(readFileSync(`${folder}/4.ts`, 'utf8'))
    .replace('\n\n', '\nexport function write({ cluster, alarmTopic }) {\n')
    .replaceAll(/'([\w-]+\.ts|migrations)'/g, `'${folder}/$1'`);
  writeFileSync(`${folder}/stack.ts`, `${code}}`);
  const { write } = await import(`${folder}/stack.ts`);
  const app = new App();
  const stack = new Stack(app, name);
  const cluster = new rds.DatabaseCluster(stack, 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_17_7 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    vpc: new ec2.Vpc(stack, 'Vpc'),
  });
  write.call(stack, { cluster, alarmTopic: alarmTopicIn(stack) });
  return { app, folder };
}
