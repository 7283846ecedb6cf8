/** Renames a running service's type, source and schema by the manual's steps. The functions are the stack's bundles. */
import { App, Duration, aws_ec2 as ec2, aws_rds as rds, Stack, aws_sqs as sqs } from 'aws-cdk-lib';
import { afterAll, expect, test } from 'vitest';
import { Database, Destination, Relaybox } from '../../infra/index.ts';
import { query } from '../../local/database/database.ts';
import { cli } from '../support/cli.ts';
import { withSources } from '../support/guides.ts';
import { deployed } from '../support/infra/deployed.ts';
import { projectFolder } from '../support/project-folder.ts';
import { master, startRdsLike } from '../support/rds-like.ts';
import { blockOf, runCommands } from '../support/recipes.ts';

const server = await startRdsLike({ empty: true });
afterAll(server.stop);
const url = `postgres://${master.username}:${master.password}@127.0.0.1:${server.port}/app`;
const sql = (text: string) => query('postgres', url, text);

interface Names {
  readonly source: string;
  readonly schema: string;
  readonly sends: string;
  readonly handles: string[];
}

/** The manual keeps this name for the service's jobs and its inbox. */
const FIRST_NAME = 'shop';

const api = ({ sends }: Names) => `import { withTransaction } from 'relaybox/postgres/lambda';
  export const handler = ({ send = [], jobs = [], cancel }, context) => withTransaction(async ({ tx, outbox, inbox }) => {
    const source = '${FIRST_NAME}', messageType = '${sends}';
    for (const { name, ...more } of send) await outbox.add({ destination: 'orders', messageType, payload: name, ...more });
    for (const { name, ...more } of jobs) await inbox.add({ source, id: name, messageType, payload: name, ...more });
    if (cancel) await tx.query('INSERT INTO effects VALUES ($1)', [await inbox.cancel({ source, id: cancel })]);
  }, { context });`;

const work = ({ handles }: Names) => `import { Rejected } from 'relaybox';
  import { inboxHandler } from 'relaybox/postgres/lambda';
  async function handle({ payload }, { tx }) {
    await tx.query('INSERT INTO effects VALUES ($1)', [payload]);
    if ((await tx.query('SELECT FROM refused WHERE name = $1', [payload])).rowCount) throw new Rejected('refused');
  }
  export const handler = inboxHandler({ ${handles.map((type) => `'${type}': { handle }`)} });`;

let version = 0;

async function deploy(names: Names) {
  const folder = projectFolder({
    'api.ts': withSources(api(names)),
    'work.ts': withSources(work(names)),
    'migrations/1.sql': 'CREATE TABLE effects (name text); CREATE TABLE refused (name text)',
  });
  const app = new App();
  const stack = new Stack(app, 'Shop');
  const cluster = new rds.DatabaseCluster(stack, 'Cluster', {
    engine: rds.DatabaseClusterEngine.auroraPostgres({ version: rds.AuroraPostgresEngineVersion.VER_17_7 }),
    writer: rds.ClusterInstance.serverlessV2('Writer'),
    vpc: new ec2.Vpc(stack, 'Vpc'),
  });
  const queue = new sqs.Queue(stack, 'Orders', {
    visibilityTimeout: Duration.minutes(3),
    deadLetterQueue: {
      queue: new sqs.Queue(stack, 'Dead', { retentionPeriod: Duration.days(14) }),
      maxReceiveCount: 961,
    },
  });
  const relaybox = new Relaybox(stack, 'Relaybox', {
    source: names.source,
    database: Database.fromCluster(cluster, { databaseName: 'app' }),
    tables: { schema: names.schema },
    logins: { tables: ['effects', 'refused'] },
    destinations: { orders: Destination.queue(queue, { keyed: false }) },
    inboxes: [{ source: FIRST_NAME, queue, messageTypes: names.handles }],
    monitoring: false,
  });
  relaybox.addMigration('Tables', { folder: `${folder}/migrations` });
  relaybox.addHandler('Work', { messageTypes: names.handles, entry: `${folder}/work.ts` });
  relaybox.addProducer('Api', { entry: `${folder}/api.ts` });
  const { invoke, migrate, sqs: broker } = await deployed(app.synth().directory, server);
  await migrate(++version);

  const ingest = (Records: unknown[]) => invoke('RelayboxIngestshopFunction', { Records });
  return {
    ...names,
    ingest,
    request: (event: object) => invoke('RelayboxApiFunction', event),
    /** Runs each worker once, and resolves to the records that went through the queue. */
    async work() {
      await invoke('RelayboxRelayFunction');
      const records = await broker.records(broker.queue('Orders'));
      await ingest(records);
      await invoke('RelayboxWorkFunction');
      return records;
    },
  };
}

type Service = Awaited<ReturnType<typeof deploy>>;

async function relaybox(...args: string[]): Promise<void> {
  const { code, stderr } = await cli([...args, '--url', url]);
  expect(code, stderr).toBe(0);
}

/** Leaves messages in each state, makes the change, and expects every message to take effect once. */
async function survives(label: string, before: Service, change: () => Promise<Service>): Promise<Service> {
  const named = (name: string, more = {}) => ({ name: `${label} ${name}`, ...more });
  const [later, keyed] = [{ delaySeconds: 30 * 86_400 }, { partitionKey: 'A1' }];
  await sql(`TRUNCATE effects; INSERT INTO refused VALUES ('${label} failed')`);
  await before.request({
    send: [named('done'), named('delayed', later)],
    jobs: [named('failed', keyed), named('parked', keyed), named('reminder', later), named('paid', later)],
  });
  const delivered = await before.work();
  await before.request({ send: [named('unsent')], jobs: [named('waiting')] });
  expect(await sql('TABLE effects')).toEqual([named('done')]);

  const after = await change();
  await after.ingest(delivered);
  await after.request({
    send: [named('new')],
    // Under a new type, the repeat of an id would be refused.
    jobs: [...(after.sends === before.sends ? [named('waiting')] : []), named('last', keyed)],
    cancel: `${label} paid`,
  });
  await sql('TRUNCATE refused');
  await relaybox('requeue', '--all', '--type', before.sends, '--yes', '--schema', after.schema);
  for (const box of ['outbox', 'inbox'])
    await sql(
      `UPDATE ${after.schema}.${box}_messages SET next_attempt_at_utc = now() WHERE next_attempt_at_utc > now()`,
    );
  await after.work();

  const effects = (await sql('TABLE effects')).map(({ name }) => String(name).replace(`${label} `, ''));
  const inOrder = ['failed', 'parked', 'last'];
  expect(effects.filter((name) => inOrder.includes(name))).toEqual(inOrder);
  expect(effects.sort()).toEqual(
    [...inOrder, 'cancelled', 'delayed', 'done', 'new', 'reminder', 'unsent', 'waiting'].sort(),
  );
  return after;
}

test('through a new type, source and schema, each message takes effect once, and a cancel finds its job', async () => {
  let names: Names = {
    source: FIRST_NAME,
    schema: 'relaybox',
    sends: 'order.created',
    handles: ['order.created'],
  };
  function deployWith(change: Partial<Names>): Promise<Service> {
    names = { ...names, ...change };
    return deploy(names);
  }

  await survives('type', await deploy(names), async () => {
    await deployWith({ handles: ['order.created', 'order.placed'] });
    return await deployWith({ sends: 'order.placed' });
  });
  for (const listed of await runCommands('change-a-message', '--json', '--url', url))
    expect(listed.json()).toMatchObject({ outbox: { messages: [] }, inbox: { messages: [] } });
  const withNewType = await deployWith({ handles: ['order.placed'] });

  const withNewSource = await survives('source', withNewType, () => deployWith({ source: 'billing' }));

  await survives('schema', withNewSource, async () => {
    await relaybox('migrate', '--schema', 'billing_relaybox');
    await sql(blockOf('move-a-service', 'sql').replaceAll(/WHERE .*(?=RETURNING)/g, ''));
    await relaybox('migrate', '--schema', 'billing_relaybox');
    return await deployWith({ schema: 'billing_relaybox' });
  });
}, 900_000);
