import { exec } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { SQSClient } from '@aws-sdk/client-sqs';
import {
  App,
  Duration,
  aws_lambda as lambda,
  Stack,
  Stage,
  aws_secretsmanager as secrets,
  aws_sqs as sqs,
  triggers,
} from 'aws-cdk-lib';
import { expect, inject, onTestFinished, test } from 'vitest';
import { Database, Destination, Relaybox } from '../../infra/index.ts';
import { query } from '../../local/database/database.ts';
import { localClient } from '../../local/stand-ins/sqs.ts';
import { deleteRecords, receiveRecords } from '../../shared/host/records.ts';
import { createEmptyDatabase, urlAs } from '../support/database.ts';
import { local } from '../support/local.ts';
import { scratchFolder } from '../support/scratch.ts';

const PASSWORD = encodeURIComponent("it's $ecret&@/");
const CLI = resolve('cli/main.ts');
const loopback = { ...process.env, AWS_REGION: 'us-east-1', AWS_EC2_METADATA_DISABLED: 'true' };

/** Runs a printed command in a shell, as a user who fills in the password does. */
async function paste(command: string, env = {}): Promise<string> {
  const line = command
    .replace('npx relaybox', `"${process.execPath}" "${CLI}"`)
    .replace('***', PASSWORD.replace("'", '%27'));
  return (await promisify(exec)(line, { env: { ...loopback, ...env } })).stdout;
}

/** An empty database, and a URL for it that a shell would cut short without quotes. */
async function ownDatabase(): Promise<string> {
  const own = await createEmptyDatabase();
  const user = `${own.name}_user`;
  await own.pool.query(`CREATE ROLE ${user} SUPERUSER LOGIN PASSWORD $p$${decodeURIComponent(PASSWORD)}$p$`);
  onTestFinished(async () => {
    const onServer = (sql: string) => query('postgres', inject('postgresUrl'), sql);
    const beside = `SELECT datname FROM pg_database WHERE datdba = '${user}'::regrole`;
    for (const { datname } of await onServer(beside)) await onServer(`DROP DATABASE ${datname} WITH (FORCE)`);
    await own.drop();
    await onServer(`DROP ROLE ${user}`);
  });
  const url = new URL(urlAs(own.url, user, 'x'));
  url.password = PASSWORD;
  url.search = '?sslmode=disable&application_name=a(b)*';
  return url.href;
}

/** Nothing reads the queues. The database's connection limit is unknown, of which the synth warns. */
function synth(folder: string, otherUrl: string): void {
  const app = new App({ outdir: join(folder, 'cdk.out') });
  const stage = new Stage(app, 'Dev');
  const stacks = ['lab', 'records'].map((name) => {
    const stack = new Stack(stage, name);
    const queue = new sqs.Queue(stack, 'Out', { queueName: name === 'lab' ? 'lab-out.fifo' : 'records-out' });
    new Relaybox(stack, 'Relaybox', {
      source: name,
      database: Database.fromSecret(secrets.Secret.fromSecretNameV2(stack, 'Secret', 'db'), {
        hostname: 'db.example.invalid',
        databaseName: name,
      }),
      tables: name === 'lab' ? { schema: 'Lab Box', outboxTable: 'sent' } : {},
      destinations: { events: Destination.queue(queue, { keyed: name === 'lab' }) },
    });
    return stack;
  });
  const poller = new lambda.Function(stacks[0] as Stack, 'Poller', {
    runtime: lambda.Runtime.NODEJS_24_X,
    handler: 'index.handler',
    timeout: Duration.seconds(30),
    environment: { SHOP_DB: otherUrl },
    code: lambda.Code.fromInline(
      "exports.handler = async () => console.log('polled', require('@aws-sdk/client-own'), process.env.AWS_ENDPOINT_URL_DYNAMODB)",
    ),
  });
  new triggers.Trigger(poller.stack, 'AtDeploy', { handler: poller });
  app.synth();
}

test('with --url, it refuses or names what could do harm, and each command that it prints works', async () => {
  const folder = scratchFolder();
  const other = await createEmptyDatabase();
  onTestFinished(other.drop);
  synth(folder, urlAs(other.url, 'app', 'other-secret'));
  const ownSdk = join(folder, 'functions/poller/node_modules/@aws-sdk/client-own');
  mkdirSync(ownSdk, { recursive: true });
  writeFileSync(join(folder, 'functions/poller/package.json'), '{}');
  writeFileSync(join(ownSdk, 'index.js'), "module.exports = 'own client'");
  const args = ['--app', 'cdk.out', '--port', '0', '--no-watch', '--url', await ownDatabase()];
  const env = { ...loopback, AWS_ENDPOINT_URL_DYNAMODB: 'http://127.0.0.1:1' };

  const refused = local(args, folder, CLI, env);
  expect(await refused.ended).toBe(2);
  expect(refused.output.text).toMatch(/another database.*Poller: SHOP_DB.*--other-databases/s);
  expect(refused.output.text).not.toMatch(/polled|other-secret/);

  args.push('--other-databases');
  const first = local(args, folder, CLI, env);
  await first.says(/The databases stay, but the queues do not/);
  const banner = first.output.text;
  expect(banner).toMatch(/\[Warning at \/Dev\/records\/Relaybox\].*UNKNOWN connections/s);
  expect(banner).toMatch(/polled own client http:\/\/127.0.0.1:1\n.*another database.*Poller: SHOP_DB/s);
  expect(banner).not.toMatch(/other-secret|ecret%26/);

  const [curl = ''] = banner.match(/curl .*/) ?? [];
  expect(JSON.parse(await paste(curl))).toMatchObject({ command: 'status' });
  const consoles = banner.match(/npx relaybox console .*/g) ?? [];
  expect(consoles).toHaveLength(2);
  // The console would not end. `status` takes the same options.
  for (const command of consoles) await paste(command.replace('console', 'status'));
  for (const [endpoint] of banner.matchAll(/(?<= {2})http:\S+$/gm)) {
    const invoke = paste('npx relaybox status --function Poller', {
      AWS_ENDPOINT_URL_LAMBDA: endpoint,
      AWS_ACCESS_KEY_ID: 'local',
      AWS_SECRET_ACCESS_KEY: 'local',
    });
    await expect(invoke).rejects.toThrow('use the --url that it prints');
  }

  const lab =
    /database +(\S+)/.exec(banner.slice(banner.indexOf('is running')))?.[1]?.replace('***', PASSWORD) ?? '';
  const inLab = async (sql: string) => (await query('postgres', lab, sql)).flatMap(Object.values);
  const published = () =>
    inLab('SELECT id FROM "Lab Box".sent WHERE processed_at_utc IS NOT NULL ORDER BY id');
  await inLab(
    `SELECT "Lab Box".relaybox_add('events', 't', i::text, partition_key => 'k') FROM generate_series(1, 3) AS i`,
  );
  await expect.poll(published).toHaveLength(3);
  const ids = await published();
  first.child.kill('SIGINT');
  expect(await first.ended).toBe(0);
  expect(first.output.text).toContain('The queue lab-out.fifo still has 3 messages, which this stop drops.');
  const [replay = ''] = first.output.text.match(/npx relaybox replay .*/) ?? [];
  expect(replay.split(' ').slice(-3).sort()).toEqual(ids);
  await paste(replay);
  expect(await published()).toEqual([]);

  await inLab(`SELECT "Lab Box".relaybox_add('events', 't', '4', partition_key => 'k')`);
  const second = local([...args, '--json'], folder, CLI, env);
  const { sqs: endpoint, queues } = JSON.parse((await second.says(/^\{"http".*\}$/m))[0]);
  await expect.poll(published).toHaveLength(4);
  const client = new SQSClient(localClient(endpoint));
  onTestFinished(() => client.destroy());
  const queue = { url: queues['lab-out.fifo'], arn: '' };
  for (const body of ['1', '2', '3', '4']) {
    const records = await receiveRecords(client, queue, 0, undefined, 1);
    expect(records).toMatchObject([{ body }]);
    await deleteRecords(client, queue.url, records);
  }
  second.child.kill('SIGINT');
  await second.ended;
  expect(second.output.text).not.toContain('still has');
});
