/** The manual's recipes, as `addHandler` bundles them in a project that has installed the tarball. */
import { cpSync, globSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, it } from 'vitest';
import { postgresInbox } from '../../shared/engines/postgres/index.ts';
import { invokeBare } from '../support/infra/bare-process.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import { LONG_MS } from '../support/patience.ts';
import { generatePrisma } from '../support/prisma.ts';
import { linkTool } from '../support/tools.ts';
import { emptyProject, npmInstall, pinned, run } from './outside.ts';

const { folder, tarball } = inject('packed');
const project = join(folder, 'orms');
const RECIPES = ['prisma', 'sequelize', 'mikro-orm', 'kysely'];

const APP = `
import { App, Stack, aws_secretsmanager as secrets } from 'aws-cdk-lib';
import { Database, Relaybox } from 'relaybox/cdk';

const app = new App({ outdir: 'out' });
for (const name of ${JSON.stringify(RECIPES)}) {
  const stack = new Stack(app, name);
  const secret = secrets.Secret.fromSecretNameV2(stack, 'Login', 'login');
  const database = Database.fromSecret(secret, { hostname: 'db.example.com', databaseName: name });
  const relaybox = new Relaybox(stack, 'Relaybox', { source: 'shop', database });
  relaybox.addHandler('Recipe', { messageType: 'order.placed', entry: 'with-' + name + '.ts' });
}
app.synth();`;

const db = await createMigratedDatabase();
afterAll(() => db.drop());

beforeAll(async () => {
  const orms = pinned(
    '@prisma/adapter-pg',
    'sequelize',
    '@mikro-orm/core',
    '@mikro-orm/postgresql',
    'kysely',
    'pg',
  );
  await run(emptyProject(project), [
    ...npmInstall,
    tarball,
    ...orms,
    ...pinned('aws-cdk-lib', 'constructs', 'esbuild'),
  ]);
  const prisma = await generatePrisma();
  cpSync(join(prisma.folder, 'generated'), join(project, 'generated'), { recursive: true });
  await prisma.remove();
  linkTool(project, '@prisma/client');
  const blocks = readFileSync('docs/guides/use-an-orm.md', 'utf8').matchAll(
    /^```\w+\r?\n\/\/ (\S+)\r?\n(.*?)^```/gms,
  );
  for (const [, file, code] of blocks) writeFileSync(join(project, file), code);
  writeFileSync(join(project, 'app.js'), APP);
  await run(project, ['node', 'app.js']);
  await db.pool.query('CREATE TABLE orders (id text PRIMARY KEY)');
});

function assetOf(name: string): string {
  const maps = globSync(join(project, 'out/asset.*/index.mjs.map'));
  const map = maps.find((file) => readFileSync(file, 'utf8').includes(`with-${name}.ts"`));
  return join(map, '..');
}

it.each(RECIPES.slice(0, 3))(
  'the bundled recipe for %s handles messages, and gives the reason of a failure',
  async (name) => {
    await db.pool.query(
      "DELETE FROM inbox_messages; DELETE FROM orders; INSERT INTO orders VALUES ('taken')",
    );
    const messages = ['a', 'b', 'taken', 'c', 'd', 'e'].map((id) => ({
      source: 'shop',
      id,
      messageType: 'order.placed',
      payload: {},
    }));
    const client = await db.pool.connect();
    await client.query('BEGIN');
    await postgresInbox().add(client, messages);
    await client.query('COMMIT').finally(() => client.release());

    const { error } = await invokeBare({
      bundle: assetOf(name),
      alone: mkdtempSync(join(folder, 'alone-')),
      event: {},
      env: { RELAYBOX_DATABASE_URL: db.url, AWS_EC2_METADATA_DISABLED: 'true' },
      remainingMs: LONG_MS,
    });

    expect(error).toBeUndefined();
    expect((await db.pool.query('SELECT FROM orders')).rowCount).toBe(messages.length);
    const { rows } = await db.pool.query('SELECT last_error FROM inbox_messages WHERE state <> 2');
    expect(rows).toEqual([{ last_error: expect.stringMatching(/^.{0,300}unique ?constraint/is) }]);
  },
);

it('a bundle that uses none of the three functions has none of their code', () => {
  const sourcesOf = (name: string) => readFileSync(join(assetOf(name), 'index.mjs.map'), 'utf8');
  expect(sourcesOf('prisma')).toContain('postgres/orms/');
  expect(sourcesOf('kysely')).not.toContain('postgres/orms/');
});
