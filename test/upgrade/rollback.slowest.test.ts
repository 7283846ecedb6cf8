/** A deployment that fails and rolls back, with the CDK's own trigger code. */
import { randomUUID } from 'node:crypto';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type * as Cdk from 'aws-cdk-lib';
import { expect, inject, onTestFinished, test } from 'vitest';
import * as current from '../../infra/index.ts';
import { migrationFiles, schemaVersion } from '../../shared/engines/postgres/schema/migration-files.ts';
import type { BuiltRelease } from '../releases/build.ts';
import { entryOf } from '../releases/support/installation.ts';
import { cli } from '../support/cli.ts';
import { asAdmin, createDatabaseForReleases } from '../support/database.ts';
import { Stack, type Template } from './cloudformation.ts';
import { Lambda } from './lambda.ts';

// The CDK's CloudFormation rules take seconds to load, and other tests run them.
process.env['CDK_VALIDATION'] = 'false';

const builds = inject('builds');
const [first] = builds as [BuiltRelease];
const MAINTAIN = /MaintainFunction[0-9A-F]{8}$/;

interface Changes {
  readonly inboxes?: readonly current.InboxProps[];
  readonly change?: (relaybox: current.Relaybox, cdk: typeof Cdk) => void;
}

async function setUp() {
  const db = await createDatabaseForReleases();
  const scratch = mkdtempSync(join(tmpdir(), 'relaybox-rollback-'));
  const prefix = `rollback_${randomUUID().slice(0, 8)}`;
  onTestFinished(async () => {
    rmSync(scratch, { recursive: true, force: true });
    await db.drop();
    await asAdmin(inject('postgresUrl'), async (admin) => {
      const { rows } = await admin.query('SELECT rolname FROM pg_roles WHERE starts_with(rolname, $1)', [
        prefix,
      ]);
      for (const { rolname } of rows) await admin.query(`DROP ROLE ${rolname}`);
    });
  });
  const { hostname, port, pathname, username, password } = new URL(db.url);
  const lambda = await new Lambda().start({ username, password: decodeURIComponent(password) });
  const stack = new Stack(lambda);

  /** One user's app, with a release's constructs and CDK, or with today's. */
  async function synth(
    release?: BuiltRelease,
    { inboxes = [{ source: 'pay' }], change }: Changes = {},
  ): Promise<Template> {
    const cdk: typeof Cdk = createRequire(resolve(release?.folder ?? '.', 'package.json'))('aws-cdk-lib');
    const { Database, Relaybox }: typeof current = release ? await entryOf(release, './cdk') : current;
    const app = new cdk.App({ outdir: mkdtempSync(join(scratch, 'out-')) });
    const shop = new cdk.Stack(app, 'Shop');
    const secret = cdk.aws_secretsmanager.Secret.fromSecretNameV2(shop, 'Login', 'login');
    const address = { hostname, port: Number(port), databaseName: pathname.slice(1), tls: false };
    const database = Database.fromSecret(secret, address);
    const relaybox = new Relaybox(shop, 'Relaybox', {
      source: 'shop',
      database,
      inboxes,
      logins: { prefix },
      tables: { schema: 'public' },
      tracing: false,
    });
    const code = cdk.aws_lambda.Code.fromInline('export const handler = () => {};');
    relaybox.addHandler('Paid', { messageType: 'paid', code });
    change?.(relaybox, cdk);
    const { template } = app.synth({ skipValidation: true }).getStackArtifact('Shop');
    return { folder: app.outdir, resources: template.Resources };
  }

  const value = async (sql: string) => (await db.pool.query({ text: sql, rowMode: 'array' })).rows.flat();
  return {
    stack,
    synth,
    scratch,
    prefix,
    url: db.url,
    value,
    version: async () => (await value('SELECT max(version) FROM relaybox_schema_version'))[0],
    /** The deployed maintain function passes its startup check and reads the tables, with its own login. */
    expectWorking: async () =>
      expect(await lambda.invoke(stack.find(MAINTAIN), { command: 'status' })).toMatchObject({ lanes: [] }),
  };
}

/** The relay's function waits for the migration. */
const failingRelay = (meanwhile?: () => Promise<void>) => async (id: string) => {
  if (!/RelayFunction[0-9A-F]{8}$/.test(id)) return;
  await meanwhile?.();
  throw new Error('The relay failed');
};

const triggerOf = ({ resources }: Template) =>
  Object.keys(resources).find((id) => resources[id]?.Type === 'Custom::Trigger') ?? '';

test.each(builds.slice(-1))(
  'from $version: a deployment that fails after its migration rolls back, and the next one succeeds',
  async (release) => {
    const { stack, synth, version, expectWorking } = await setUp();
    const [old, today] = [await synth(release), await synth()];
    expect(await stack.deploy(old)).toMatchObject({ status: 'COMPLETE' });

    const failed = await stack.deploy(today, failingRelay());

    expect(failed).toMatchObject({ status: 'UPDATE_ROLLBACK_COMPLETE', reason: 'The relay failed' });
    expect(failed.events.filter(({ status }) => status !== 'SUCCESS')).toEqual([]);
    expect(await version()).toBe(schemaVersion);
    await expectWorking();
    const second = await stack.deploy(today);
    expect(second.status).toBe('COMPLETE');
    expect(second.events.filter(({ status }) => status !== 'SUCCESS')).toEqual([]);
    await expectWorking();
  },
);

/** Today's migrate bundle with one more migration file. */
function laterBundle(folder: string, sql: string): string {
  cpSync('dist/bundles/postgres/migrate', folder, { recursive: true });
  const [code, last] = [join(folder, 'index.mjs'), `"${migrationFiles.at(-1)}"`];
  writeFileSync(code, readFileSync(code, 'utf8').replace(last, `${last},"later.sql"`));
  writeFileSync(join(folder, 'migrations/later.sql'), `-- step: later\n${sql}`);
  return folder;
}

/** Each table, index and routine, with its rights. */
const CATALOG = `
  SELECT concat_ws(' ', oid, relname, relnatts, relacl) FROM pg_class WHERE relnamespace = 'public'::regnamespace
  UNION ALL SELECT concat_ws(' ', oid, proname, proacl, prosrc, proconfig) FROM pg_proc WHERE pronamespace = 'public'::regnamespace
  UNION ALL SELECT concat_ws(' ', version, step) FROM relaybox_schema_version ORDER BY 1`;

test("from today's build: the rollback runs its migration on a later schema, and changes no table, routine or right", async () => {
  const { stack, synth, scratch, prefix, value, version, expectWorking } = await setUp();
  const path = laterBundle(
    join(scratch, 'later'),
    `CREATE TABLE IF NOT EXISTS {{schema}}.later (id int);
GRANT SELECT ON public.later TO ${prefix}_maintain;
GRANT DELETE ON public.outbox_lanes TO ${prefix}_maintain;
CREATE FUNCTION public.relaybox_cancel(id uuid, reason text) RETURNS int LANGUAGE sql AS 'SELECT 1';
GRANT EXECUTE ON FUNCTION public.relaybox_cancel(uuid, text) TO ${prefix}_handler;`,
  );
  const later = await synth(undefined, {
    change({ migration }, cdk) {
      const { s3BucketName, s3ObjectKey } = new cdk.aws_s3_assets.Asset(migration, 'Later', { path });
      (migration.function.node.defaultChild as Cdk.aws_lambda.CfnFunction).code = {
        s3Bucket: s3BucketName,
        s3Key: s3ObjectKey,
      };
    },
  });
  await stack.deploy(await synth());
  let migrated: unknown[] = [];

  const failed = await stack.deploy(
    later,
    failingRelay(async () => {
      // A later release may drop what today's would repair.
      const [index] = await value("SELECT indexname FROM pg_indexes WHERE indexname LIKE '%outbox%ended%'");
      await value(`DROP INDEX ${index}`);
      migrated = await value(CATALOG);
    }),
  );

  const update = { type: 'Update', id: triggerOf(later), status: 'SUCCESS' };
  expect(failed).toEqual({
    status: 'UPDATE_ROLLBACK_COMPLETE',
    reason: 'The relay failed',
    events: [update, update],
  });
  expect(await version()).toBe(schemaVersion + 1);
  expect(await value(CATALOG)).toEqual(migrated);
  await expectWorking();
  expect(await stack.deploy(later)).toMatchObject({ status: 'COMPLETE' });
});

test('over 0.1.0: each deployment stops, and the steps of its error keep the queues of an inbox with `fifo`', async () => {
  const { stack, synth, url, version, expectWorking } = await setUp();
  const inbox = { source: 'pay', consumer: 'audit' };
  const unchanged = { inboxes: [{ ...inbox, fifo: true }] };
  await stack.deploy(await synth(first, unchanged));
  const queues = () =>
    [...stack.resources]
      .filter(([id, { type }]) => type === 'AWS::SQS::Queue' && id.includes('Ingest'))
      .map(([id, { physicalId }]) => [id, physicalId]);
  const [before, applied, today] = [queues(), await version(), await synth(undefined, unchanged)];

  for (const _ of ['first', 'second']) {
    const { status, reason } = await stack.deploy(today);
    expect(status).toBe('UPDATE_ROLLBACK_COMPLETE');
    expect(reason).toContain('Remove "fifo: true"');
  }

  expect(await version()).toBe(applied);
  await expectWorking();
  const advised = await synth(undefined, { inboxes: [{ ...inbox, id: 'Ingest-pay-audit' }] });
  await cli(['migrate', '--url', url]);
  expect(await stack.deploy(advised)).toMatchObject({ status: 'COMPLETE' });
  expect(queues()).toEqual(before);
  expect(before).toHaveLength(2);
});
