/** Fails a deployment at each of its steps, while the previous functions take traffic with their own logins. */
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { App, Stack as CdkStack, aws_secretsmanager as secrets } from 'aws-cdk-lib';
import pg from 'pg';
import { expect, inject, onTestFinished, test } from 'vitest';
import { Database, Relaybox } from '../../infra/index.ts';
import { cli } from '../support/cli.ts';
import { asAdmin, createEmptyDatabase, urlAs } from '../support/database.ts';
import { type Files, projectFolder } from '../support/project-folder.ts';
import { until } from '../support/until.ts';
import { Stack, type Template } from './cloudformation.ts';
import { type Busy, Lambda } from './lambda.ts';

// The CDK's CloudFormation rules take seconds to load, and other tests run them.
process.env['CDK_VALIDATION'] = 'false';

const LIBRARY = JSON.stringify(join(import.meta.dirname, '../../shared/lambda/postgres/index.ts'));

const DEPLOYED: Files = {
  'order.ts': `import { withTransaction } from ${LIBRARY};
    export const handler = (_, context) => withTransaction(async ({ tx, inbox }) => {
      const { rows } = await tx.query('INSERT INTO orders DEFAULT VALUES RETURNING id');
      await tx.query('SELECT count(*) FROM open_orders');
      await inbox.add({ id: 'ship/' + rows[0].id, messageType: 'ship', payload: rows[0] });
    }, { context });`,
  'ship.ts': `import { inboxHandler } from ${LIBRARY};
    export const handler = inboxHandler({ messageType: 'ship', maxRetries: 0 }, async ({ payload }, { tx }) => {
      await tx.query('UPDATE orders SET shipped = shipped + 1 WHERE id = $1', [payload.id]);
    });`,
  'seed.ts': 'export const handler = async () => {};',
  'sql/1_orders.sql': `CREATE TABLE orders (id serial PRIMARY KEY, shipped int NOT NULL DEFAULT 0);
    CREATE VIEW open_orders AS SELECT id FROM orders WHERE shipped = 0;`,
};

/** From their commit on, the running functions need a new table, a new sequence and a new view. */
const NEXT: Files = {
  ...DEPLOYED,
  'sql/2_history.sql': `CREATE TABLE history (place serial, order_id int);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
      BEGIN INSERT INTO history (order_id) VALUES (NEW.id); RETURN NEW; END $$;
    CREATE TRIGGER note AFTER INSERT OR UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION note();`,
  'sql/3_view.sql': `DROP VIEW open_orders;
    CREATE VIEW open_orders AS SELECT id, shipped FROM orders WHERE shipped = 0;`,
};

async function deployed() {
  const db = await createEmptyDatabase();
  const name = `shop${randomUUID().slice(0, 8)}`;
  const [master, colleague] = [`${name}_master`, `${name}_colleague`];
  const { hostname, port, pathname } = new URL(db.url);
  // Inside the repository, Node would take the CDK's provider for an ES module.
  const scratch = mkdtempSync(join(tmpdir(), 'relaybox-failed-'));
  onTestFinished(async () => {
    rmSync(scratch, { recursive: true, force: true });
    await db.drop();
    await asAdmin(inject('postgresUrl'), async (admin) => {
      const logins = [...lambda.secrets.values()].map((secret) => Object(secret).username);
      await admin.query(`DROP ROLE IF EXISTS ${[...logins, master, colleague].join()}`);
    });
  });
  await db.pool.query(`CREATE ROLE ${master} LOGIN CREATEROLE PASSWORD 'x'; CREATE ROLE ${colleague} LOGIN PASSWORD 'x';
    ALTER DATABASE ${pathname.slice(1)} OWNER TO ${master}; GRANT CREATE ON SCHEMA public TO ${colleague}`);
  const lambda = await new Lambda().start({ username: master, password: 'x' });
  const stack = new Stack(lambda);

  function synth(files: Files, schema?: string): Template {
    const [project, app] = [projectFolder(files), new App({ outdir: mkdtempSync(join(scratch, 'out-')) })];
    const shop = new CdkStack(app, name);
    const address = { hostname, port: Number(port), databaseName: pathname.slice(1), tls: false };
    const database = Database.fromSecret(secrets.Secret.fromSecretNameV2(shop, 'Login', 'login'), address);
    const relaybox = new Relaybox(shop, 'Relaybox', {
      source: 'shop',
      database,
      logins: true,
      ...(schema && { tables: { schema } }),
    });
    relaybox.addMigration('Tables', { folder: join(project, 'sql') });
    relaybox.addMigration('Seed', { entry: join(project, 'seed.ts') });
    relaybox.addProducer('Order', { entry: join(project, 'order.ts'), expectedConcurrency: 1 });
    relaybox.addHandler('Ship', { messageType: 'ship', entry: join(project, 'ship.ts') });
    const { template } = app.synth({ skipValidation: true }).getStackArtifact(name);
    return { folder: app.outdir, resources: template.Resources };
  }

  expect(await stack.deploy(synth(DEPLOYED))).toMatchObject({ status: 'COMPLETE' });
  const as = (user: string) => urlAs(db.url, user, 'x');
  return { db, lambda, stack, synth, master: as(master), colleague: as(colleague) };
}

type Shop = Awaited<ReturnType<typeof deployed>>;

async function run(url: string, sql: string): Promise<void> {
  const client = await new pg.Client(url).connect();
  await client.query(sql).finally(() => client.end());
}

interface Failure {
  readonly reason: RegExp;
  /** The files that the next deployment corrects. */
  readonly files?: Files;
  /** The resource that CloudFormation cannot update. */
  readonly resource?: RegExp;
  readonly cause?: (shop: Shop) => Promise<unknown>;
  readonly repair?: (shop: Shop, reason: string) => Promise<unknown>;
  readonly schema?: string;
}

test.each<[string, Failure]>([
  [
    "Relaybox's own migration",
    {
      cause: ({ master }) => cli(['migrate', '--schema', 'public', '--url', master]),
      reason: /names no schema.*schema: 'relaybox'/,
      schema: 'relaybox',
    },
  ],
  ['the first SQL file', { files: { 'sql/2_history.sql': 'SELECT typo' }, reason: /2_history.sql.*typo/s }],
  ['a later SQL file', { files: { 'sql/4_typo.sql': 'SELECT typo' }, reason: /4_typo.sql.*typo/s }],
  [
    'a migration that is code',
    {
      files: { 'seed.ts': "export const handler = () => { throw new Error('No seed'); };" },
      reason: /No seed/,
    },
  ],
  [
    'the logins',
    {
      cause: ({ colleague }) => run(colleague, 'CREATE TABLE scratch (id serial)'),
      reason: /may not grant .*scratch/,
      repair: ({ colleague }, reason) => run(colleague, /GRANT .*;/.exec(reason)?.[0] ?? 'no advice'),
    },
  ],
  [
    'a function after the migration',
    { resource: /ShipFunction[0-9A-F]{8}$/, reason: /ShipFunction.* failed/ },
  ],
])('a deployment that fails at %s denies no request, rolls back, and then succeeds', async (_, failure) => {
  const shop = await deployed();
  const { db, lambda, stack, synth } = shop;
  const [orders, shipping] = [/OrderFunction[0-9A-F]{8}$/, /ShipFunction[0-9A-F]{8}$/].map((id) =>
    lambda.keepBusy(stack.find(id), {}),
  ) as [Busy, Busy];
  const value = async (sql: string) => (await db.pool.query({ text: sql, rowMode: 'array' })).rows[0]?.[0];
  const moreTraffic = async () => {
    const wanted = orders.results.length + 5;
    await until(
      () => orders.results.length,
      (count) => count >= wanted,
    );
    expect(orders.results.filter(({ error }) => error !== undefined)).toEqual([]);
    const last = await value('SELECT max(id) FROM orders');
    const waiting = `SELECT count(*)::int FROM relaybox.inbox_messages WHERE state < 2 AND (payload::json ->> 'id')::int <= ${last}`;
    await until(
      () => value(waiting),
      (count) => count === 0,
    );
  };
  await moreTraffic();
  await failure.cause?.(shop);

  const failed = await stack.deploy(synth({ ...NEXT, ...failure.files }), async (id) => {
    if (id.includes('Trigger')) await moreTraffic();
    if (failure.resource?.test(id)) throw new Error(`${id} failed`);
  });

  expect(failed).toMatchObject({
    status: 'UPDATE_ROLLBACK_COMPLETE',
    reason: expect.stringMatching(failure.reason),
  });
  await moreTraffic();
  await failure.repair?.(shop, failed.reason ?? '');
  expect(await stack.deploy(synth(NEXT, failure.schema))).toMatchObject({ status: 'COMPLETE' });
  await moreTraffic();
  await orders.stop();
  await until(
    () => value('SELECT count(*)::int FROM relaybox.inbox_messages WHERE state < 2'),
    (count) => count === 0,
  );
  await shipping.stop();
  expect([...orders.results, ...shipping.results].filter(({ error }) => error !== undefined)).toEqual([]);
  expect(await value('SELECT count(*)::int FROM orders WHERE shipped = 1')).toBe(orders.results.length);
  expect(await value('SELECT count(*)::int FROM history')).toBeGreaterThan(0);
});
