/** A stack with `logins: true` is upgraded from the last release, and goes back. Its master is no superuser. */
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type * as Cdk from 'aws-cdk-lib';
import { expect, inject, onTestFinished, test } from 'vitest';
import * as current from '../../infra/index.ts';
import type { BuiltRelease } from '../releases/build.ts';
import { entryOf } from '../releases/support/installation.ts';
import { asAdmin, urlAs } from '../support/database.ts';
import { type Files, projectFolder } from '../support/project-folder.ts';
import { master, startRdsLike } from '../support/rds-like.ts';
import { Stack, type Template } from './cloudformation.ts';
import { Lambda } from './lambda.ts';

// The CDK's CloudFormation rules take seconds to load, and other tests run them.
process.env['CDK_VALIDATION'] = 'false';

const FILES = {
  '1_tables.sql': `
    CREATE TABLE orders (id serial, n int GENERATED ALWAYS AS IDENTITY); INSERT INTO orders DEFAULT VALUES;
    CREATE SEQUENCE numbers; CREATE VIEW recent AS TABLE orders; CREATE MATERIALIZED VIEW totals AS TABLE orders;
    CREATE TABLE visits (day int) PARTITION BY LIST (day); CREATE TABLE visits_1 PARTITION OF visits DEFAULT;
    INSERT INTO visits VALUES (1);
    CREATE TABLE notes (tenant text) PARTITION BY LIST (tenant); CREATE TABLE notes_1 PARTITION OF notes DEFAULT;
    INSERT INTO notes VALUES ('ann'), ('bob'); ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
    CREATE POLICY own ON notes USING (tenant = 'ann');
    CREATE TABLE ledger AS SELECT 1 AS cents; ALTER TABLE ledger ENABLE ROW LEVEL SECURITY;
    CREATE POLICY reads ON ledger FOR SELECT USING (true); CREATE POLICY adds ON ledger FOR INSERT WITH CHECK (true);
    CREATE TABLE keys AS SELECT 'k' AS name; ALTER TABLE keys ENABLE ROW LEVEL SECURITY;
    CREATE VIEW key_names AS TABLE keys;`,
};
/** After this file, the running functions need a new table for each order. */
const NEXT = {
  ...FILES,
  '2_history.sql': `CREATE TABLE history (n serial);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO history DEFAULT VALUES; RETURN NULL; END';
    CREATE TRIGGER noted AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION note();`,
};

const REACH_A_ROW = [
  'INSERT INTO orders DEFAULT VALUES',
  'UPDATE orders SET id = id',
  'DELETE FROM recent',
  "SELECT nextval('numbers')",
  'TABLE totals',
  'TABLE visits',
  'TABLE visits_1',
  "INSERT INTO notes VALUES ('ann')",
  'SELECT FROM notes FOR UPDATE',
  'DELETE FROM notes',
  'INSERT INTO ledger VALUES (1) RETURNING cents',
  'TABLE key_names',
];
/** The first two reach no row, and the last shows another tenant's. */
const FORBIDDEN = ['TABLE keys', 'UPDATE ledger SET cents = 0', 'TABLE notes_1'];

async function synth(port: number, files: Files, release?: BuiltRelease): Promise<Template> {
  const cdk: typeof Cdk = createRequire(resolve(release?.folder ?? '.', 'package.json'))('aws-cdk-lib');
  const { Database, Relaybox }: typeof current = release ? await entryOf(release, './cdk') : current;
  // Inside the repository, Node would take the trigger's code for an ES module.
  const outdir = mkdtempSync(join(tmpdir(), 'relaybox-logins-'));
  onTestFinished(() => rmSync(outdir, { recursive: true, force: true }));
  const app = new cdk.App({ outdir });
  const shop = new cdk.Stack(app, 'Shop');
  const secret = cdk.aws_secretsmanager.Secret.fromSecretNameV2(shop, 'Login', 'login');
  const database = Database.fromSecret(secret, {
    hostname: '127.0.0.1',
    port,
    databaseName: 'app',
    tls: false,
  });
  const relaybox = new Relaybox(shop, 'Relaybox', { source: 'shop', database, logins: true, tracing: false });
  relaybox.addMigration('Tables', { folder: projectFolder(files) });
  const code = cdk.aws_lambda.Code.fromInline('export const handler = () => {};');
  relaybox.addHandler('Paid', { messageType: 'paid', code });
  const { template } = app.synth({ skipValidation: true }).getStackArtifact('Shop');
  return { folder: app.outdir, resources: template.Resources };
}

/** The statements that are denied, or that reach no row. Each is rolled back. */
async function uselessAt(url: string, statements: readonly string[]): Promise<string[]> {
  const useless: string[] = [];
  await asAdmin(url, async (client) => {
    for (const statement of statements) {
      await client.query('BEGIN');
      const outcome = await client.query(statement).then(
        ({ rowCount }) => (rowCount ? undefined : 'no row'),
        (error) => error.code,
      );
      await client.query('ROLLBACK');
      if (outcome) useless.push(`${statement}: ${outcome}`);
    }
  });
  return useless;
}

test.each(inject('builds').slice(-1))(
  'from $version and back: at no step does a handler lose a right that reaches a row',
  async (release) => {
    const server = await startRdsLike();
    onTestFinished(server.stop);
    const lambda = await new Lambda().start(master);
    const stack = new Stack(lambda);
    const [old, today] = [await synth(server.port, FILES, release), await synth(server.port, NEXT)];
    const deploy = async (template: Template, atEachStep?: () => Promise<void>) => {
      const { status, reason } = await stack.deploy(template, atEachStep);
      expect(status, reason).toBe('COMPLETE');
      await atEachStep?.();
    };
    await deploy(old);
    const { username, password } = Object(lambda.secrets.get(stack.find(/Loginshandler/)));
    const handler = urlAs(new URL('app', server.url).href, username, password);
    const expectWorking = async () => expect(await uselessAt(handler, REACH_A_ROW)).toEqual([]);

    await deploy(today, expectWorking);
    expect(await uselessAt(handler, FORBIDDEN)).toEqual(FORBIDDEN.map((statement) => `${statement}: 42501`));

    await deploy(old, expectWorking);

    await deploy(today, expectWorking);
    expect(await uselessAt(handler, FORBIDDEN)).toEqual(FORBIDDEN.map((statement) => `${statement}: 42501`));
  },
);
