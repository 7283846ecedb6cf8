/** A message that Relaybox cannot take as it is stays in a row, and an alarm reports it. The functions are the stack's bundles. */
import {
  App,
  aws_ec2 as ec2,
  aws_rds as rds,
  Stack,
  aws_sns as sns,
  aws_sns_subscriptions as subscriptions,
} from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, onTestFinished, test } from 'vitest';
import { Database, Destination, Relaybox } from '../../infra/index.ts';
import { query } from '../../local/database/database.ts';
import { cli } from '../support/cli.ts';
import { withSources } from '../support/guides.ts';
import { deployed } from '../support/infra/deployed.ts';
import { projectFolder } from '../support/project-folder.ts';
import { master, startRdsLike } from '../support/rds-like.ts';

/** Each handler writes its message's type, except the one that the manual gives to a retired type. */
const work = (types: readonly string[]) => `import { inboxHandler } from 'relaybox/postgres/lambda';
  const handle = ({ messageType }, { tx }) => tx.query('INSERT INTO effects VALUES ($1)', [messageType]);
  export const handler = inboxHandler({
    ${types.map((type) => `'${type}': ${type === 'order.retired' ? '{ raw: true, handle: () => {} }' : '{ handle }'}`)}
  });`;

/** A service whose relay sends to its own inbox's queue. */
async function shop() {
  const server = await startRdsLike({ empty: true });
  onTestFinished(server.stop);
  const url = `postgres://${master.username}:${master.password}@127.0.0.1:${server.port}/app`;
  const sql = (text: string) => query('postgres', url, text);
  let version = 0;

  async function relaybox(command: string): Promise<string> {
    const { code, stdout, stderr } = await cli([...command.split(' '), '--url', url]);
    expect(code, stderr).toBe(0);
    return stdout;
  }

  async function deploy(messageTypes: string[], { hasTopic = false } = {}) {
    const folder = projectFolder({
      'work.ts': withSources(work(messageTypes)),
      'migrations/1.sql': 'CREATE TABLE effects (type text)',
    });
    const app = new App();
    const stack = new Stack(app, 'Shop');
    const cluster = new rds.DatabaseCluster(stack, 'Cluster', {
      engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_17_7 }),
      writer: rds.ClusterInstance.serverlessV2('Writer'),
      vpc: new ec2.Vpc(stack, 'Vpc'),
    });
    const service = new Relaybox(stack, 'Relaybox', {
      source: 'shop',
      database: Database.fromCluster(cluster, { databaseName: 'app' }),
      tables: { schema: 'relaybox' },
      logins: { tables: ['effects'] },
      destinations: { orders: Destination.inbox({ messageTypes }) },
      alarmTopic: new sns.Topic(stack, 'Alarms'),
    });
    service.addMigration('Tables', { folder: `${folder}/migrations` });
    service.addHandler('Work', { messageTypes, entry: `${folder}/work.ts` });
    if (hasTopic)
      new sns.Topic(stack, 'Events', { fifo: true }).addSubscription(
        new subscriptions.SqsSubscription(service.ingests[0].queue, { rawMessageDelivery: true }),
      );
    const { invoke, migrate, sqs } = await deployed(app.synth().directory, server);
    await migrate(++version);

    return {
      /** Runs each worker once. Ingest also gets its sweep. */
      async work(): Promise<void> {
        await invoke('RelayboxRelayFunction');
        const Records = await sqs.records(sqs.queue('RelayboxInboxordersQueue.fifo'));
        const { result } = await invoke('RelayboxInboxordersFunction', { Records });
        expect(result).toEqual({ batchItemFailures: [] });
        await invoke('RelayboxInboxordersFunction');
        await invoke('RelayboxWorkFunction');
      },
      /** Runs maintain. Returns the command of each notice that the template's alarm `FailureCause` selects. */
      async alarms(): Promise<string[]> {
        const { stdout } = await invoke('RelayboxMaintainFunction');
        const queries = Object.values(Template.fromStack(stack).findResources('AWS::CloudWatch::Alarm')).map(
          ({ Properties }) => String(Properties.Metrics?.[0].Expression),
        );
        const lines = stdout.split('\n').filter((line) => line.startsWith('{"_aws"'));
        const notices = lines.map((line) => JSON.parse(line)).filter((each) => each.run && each.FailureCause);
        for (const { _aws, service: name } of notices) {
          const [{ Namespace }] = _aws.CloudWatchMetrics;
          const selection = `MAX(FailureCause) FROM SCHEMA("${Namespace}", service, "cause", "run") WHERE service = '${name}'`;
          expect(queries).toContainEqual(expect.stringContaining(selection));
        }
        return notices.map(({ run }) => run.replace(/^(npx )?relaybox /, '').replace(/ --function .*/, ''));
      },
    };
  }

  return {
    sql,
    relaybox,
    deploy,
    add: (type: string) =>
      sql(`SELECT relaybox.relaybox_add('orders', '${type}', '{}', partition_key => 'A1')`),
    effects: async () => (await sql('TABLE effects')).map(({ type }) => type),
  };
}

test("a relay's unlisted type is kept and reported, and runs once after it is listed and requeued", async () => {
  const { add, deploy, effects, relaybox } = await shop();
  const before = await deploy(['order.placed', 'order.retired']);
  await add('order.retired');
  await before.work();
  expect(await before.alarms()).toEqual([]);

  await add('order.paid');
  await add('order.placed');
  await before.work();
  expect(await effects()).toEqual(['order.placed']);
  const [command] = await before.alarms();
  expect(await relaybox(`${command} --json`)).toContain('give it a handler, list it and requeue the record');

  const after = await deploy(['order.placed', 'order.paid']);
  await relaybox('requeue --all --type relaybox.unreadable --yes');
  await after.work();
  await after.work();
  expect(await effects()).toEqual(['order.placed', 'order.paid']);
  expect(await after.alarms()).toEqual([]);
}, 900_000);

test('on a queue that a topic feeds, an unlisted type leaves no row', async () => {
  const { add, deploy, sql } = await shop();
  const service = await deploy(['order.placed'], { hasTopic: true });
  await add('order.viewed');
  await add('order.placed');
  await service.work();
  expect(await sql('SELECT message_type FROM relaybox.inbox_messages')).toEqual([
    { message_type: 'order.placed' },
  ]);
}, 900_000);

test("a trigger's second type under one id is kept and reported, and runs once after a requeue", async () => {
  const { deploy, effects, relaybox, sql } = await shop();
  const service = await deploy(['order.placed', 'order.paid']);
  await sql(`CREATE TABLE orders (id uuid DEFAULT gen_random_uuid(), status text);
    CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      PERFORM relaybox.relaybox_add('orders', 'order.' || NEW.status, '{}', id => NEW.id, partition_key => NEW.id::text);
      RETURN NULL;
    END $$;
    CREATE TRIGGER announce AFTER INSERT OR UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION announce();
    INSERT INTO orders (status) VALUES ('placed')`);
  const pay = () => sql("UPDATE orders SET status = 'paid'");
  await pay();
  await pay();
  await service.work();
  expect(await effects()).toEqual(['order.placed']);
  const [command] = await service.alarms();
  expect(await relaybox(`${command} --json`)).toContain('Requeue this message if it is a new one');

  await relaybox('requeue --all --outbox --type order.paid --yes');
  await service.work();
  await pay();
  await service.work();
  expect(await effects()).toEqual(['order.placed', 'order.paid']);
  expect(await service.alarms()).toEqual([]);
}, 900_000);
