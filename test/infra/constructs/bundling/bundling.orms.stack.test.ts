import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { bundleHandler, type HandlerBundling } from '../../../../infra/constructs/bundling/bundler.ts';
import { invokeBare } from '../../../support/infra/bare-process.ts';
import { createMigratedDatabase, type MigratedDatabase } from '../../../support/migrated.ts';
import { generatePrisma } from '../../../support/prisma.ts';

const project = mkdtempSync(join(tmpdir(), 'relaybox-project-'));
const elsewhere = mkdtempSync(join(tmpdir(), 'relaybox-bare-'));
let database: MigratedDatabase;

beforeAll(async () => {
  symlinkSync(resolve('node_modules'), join(project, 'node_modules'), 'junction');
  database = await createMigratedDatabase();
});

afterAll(async () => {
  for (const folder of [project, elsewhere]) rmSync(folder, { recursive: true, force: true });
  await database.drop();
});

/** Bundles this source as `addHandler` does, and invokes it where no package is installed. */
function run(source: string, bundling?: HandlerBundling) {
  const [entry, bundle] = [join(project, 'entry.ts'), mkdtempSync(join(project, 'out-'))];
  writeFileSync(entry, source);
  bundleHandler(entry, bundle, bundling);
  const env = { NODE_OPTIONS: '--enable-source-maps' };
  return invokeBare({ bundle, alone: mkdtempSync(join(elsewhere, 'a-')), event: database.url, env });
}

async function expectToAdd(adapter: string, imports: string, transaction: string): Promise<void> {
  const { error, result } = await run(`${imports};
    import { postgresOutbox, ${adapter} } from ${JSON.stringify(resolve('shared/engines/postgres/index.ts'))};
    const add = (tx) => postgresOutbox().add(${adapter}(tx), { destination: 'orders', messageType: 'a', payload: {} });
    export const handler = async (url) => ${transaction}(add);`);
  expect(error ?? result).toMatchObject({ added: true });
}

test.each([
  ['fromKnex', "import knex from 'knex'", "knex({ client: 'pg', connection: url }).transaction"],
  ['fromDrizzle', "import { drizzle } from 'drizzle-orm/node-postgres'", 'drizzle(url).transaction'],
  [
    'fromKysely',
    "import { Kysely, PostgresDialect } from 'kysely'; import pg from 'pg'",
    'new Kysely({ dialect: new PostgresDialect({ pool: new pg.Pool({ connectionString: url }) }) }).transaction().execute',
  ],
  [
    'fromTypeOrm',
    "import { DataSource } from 'typeorm'",
    "(await new DataSource({ type: 'postgres', url }).initialize()).transaction",
  ],
])('%s adds a message from a bundle', expectToAdd);

test('fromPrisma adds a message from a bundle', async () => {
  const { folder, remove } = await generatePrisma();
  onTestFinished(remove);
  await expectToAdd(
    'fromPrisma',
    `import { PrismaPg } from '@prisma/adapter-pg'; import { PrismaClient } from ${JSON.stringify(join(folder, 'generated/client.ts'))}`,
    'new PrismaClient({ adapter: new PrismaPg({ connectionString: url }), transactionOptions: { maxWait: 60000, timeout: 60000 } }).$transaction',
  );
});

test('CommonJS globals, a loader, a banner and a tsconfig work, and stacks point to the source', async () => {
  const tsconfig = join(project, 'custom.json');
  writeFileSync(tsconfig, '{ "compilerOptions": { "paths": { "@legacy": ["./legacy.cjs"] } } }');
  writeFileSync(
    join(project, 'legacy.cjs'),
    "module.exports = require('path').relative(__dirname, __filename);",
  );
  writeFileSync(join(project, 'query.sql'), 'SELECT 1');
  const { result } = await run(
    `import file from '@legacy'; import sql from './query.sql';
    export const handler = () => [file, sql, globalThis.greeting, new Error().stack];`,
    { tsconfig, loader: { '.sql': 'text' }, banner: 'globalThis.greeting = "hello";' },
  );
  expect(result).toEqual(['index.mjs', 'SELECT 1', 'hello', expect.stringContaining('entry.ts:2:')]);
});

describe("Sequelize's optional pg-hstore", () => {
  const load = (from: string) => `import hstore from '${from}';
    export const handler = () => hstore();`;

  /** A package that needs it only for some columns, as Sequelize does. */
  function writeOrm(name: string): string {
    const folder = join(project, 'packages', name);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'index.cjs'), "module.exports = () => require('pg-hstore');");
    return folder;
  }

  test('may be missing, until a column needs it', async () => {
    writeOrm('without');
    const { error } = await run(load('./packages/without/index.cjs'));
    expect(error).toContain('npm install pg-hstore');
  });

  test('is bundled if only a package of the workspace has it', async () => {
    const installed = join(writeOrm('with'), 'node_modules/pg-hstore');
    mkdirSync(installed, { recursive: true });
    writeFileSync(join(installed, 'index.js'), "module.exports = 'installed';");
    expect((await run(load('./packages/with/index.cjs'))).result).toBe('installed');
  });
});
