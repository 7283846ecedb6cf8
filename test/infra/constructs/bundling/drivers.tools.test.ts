import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { bundleHandler, type HandlerBundling } from '../../../../infra/constructs/bundling/bundler.ts';
import { rebundle } from '../../../../local/assembly/bundle.ts';

type Files = Record<string, string>;

/** Outside the repository, whose own packages include some drivers. */
function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'relaybox-drivers-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Returns the entry of a service that uses the package `@shop/db`, and lists no driver itself. */
function workspace(files: Files, links: Files = {}): string {
  const root = temporaryFolder();
  const all = {
    'services/api/api.js': "export { handler } from '@shop/db';",
    'packages/db/package.json': '{ "exports": "./index.js" }',
    ...files,
  };
  const place = (path: string): string => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  for (const [path, text] of Object.entries(all)) writeFileSync(place(path), text);
  for (const [path, target] of Object.entries({
    'services/api/node_modules/@shop/db': 'packages/db',
    ...links,
  }))
    symlinkSync(join(root, target), place(path), 'junction');
  return join(root, 'services/api/api.js');
}

async function bySynth(entry: string, bundling: HandlerBundling): Promise<string> {
  const folder = temporaryFolder();
  bundleHandler(entry, folder, bundling);
  return join(folder, 'index.mjs');
}

async function bySave(entry: string, bundling: HandlerBundling): Promise<string> {
  const saved = await rebundle({ recipe: { entry, bundling, sources: [] } }, temporaryFolder());
  expect(saved).not.toHaveProperty('errors');
  return saved.entry;
}

const driver = (name: string): Files => ({
  [`packages/db/node_modules/${name}/index.js`]: `module.exports = 'bundled ${name}';`,
});

/** A package that exports what it imports. The function's own files cannot resolve its `drivers`. */
function installed(name: string, imported: string, drivers: readonly string[]): Files {
  const files = { [`node_modules/${name}/index.js`]: `module.exports = require('${imported}');` };
  for (const each of drivers)
    files[`node_modules/${name}/node_modules/${each}/index.js`] = `module.exports = 'bundled ${each}';`;
  return files;
}

/** A handler that says what each module gives it. */
const loads = (...names: string[]): Files => ({
  'packages/db/index.js': `const loaders = [${names.map((name) => `() => require('${name}')`)}];
    export const handler = () => loaders.map((load) => { try { return load(); } catch { return 'left out'; } });`,
});

describe.each([
  ['the synth', bySynth],
  ['a save on the laptop', bySave],
])('the bundle of %s', (_, bundle) => {
  /** Calls the handler where no package is installed, as on Lambda. */
  async function answer(entry: string, bundling: HandlerBundling = {}): Promise<unknown> {
    const cwd = temporaryFolder();
    cpSync(await bundle(entry, bundling), join(cwd, 'index.mjs'));
    const call = "import('./index.mjs').then(({ handler }) => console.log(JSON.stringify(handler())))";
    const env = { ...process.env, NODE_PATH: '' };
    return JSON.parse(execFileSync(process.execPath, ['-e', call], { cwd, env, encoding: 'utf8' }));
  }

  test('has a driver that only a workspace package installs, behind a link as under pnpm', async () => {
    const store = 'node_modules/.pnpm/pg-query-stream@4/node_modules/pg-query-stream';
    const entry = workspace(
      {
        [`${store}/index.js`]: "module.exports = 'bundled';",
        'packages/db/index.js': "import stream from 'pg-query-stream'; export const handler = () => stream;",
      },
      { 'packages/db/node_modules/pg-query-stream': store },
    );
    expect(await answer(entry)).toBe('bundled');
  });

  test("has a driver's subpath, and leaves out a driver that is not installed", async () => {
    const promise = { 'packages/db/node_modules/mysql2/promise.js': "module.exports = 'promise';" };
    const entry = workspace({ ...driver('mysql2'), ...promise, ...loads('mysql2/promise', 'oracledb') });
    expect(await answer(entry)).toEqual(['promise', 'left out']);
  });

  test('gives the driver to an ORM that is installed further up', async () => {
    const orm = { 'node_modules/orm/index.js': "module.exports = require('pg-query-stream');" };
    const entry = workspace({ ...driver('pg-query-stream'), ...orm, ...loads('orm') });
    expect(await answer(entry)).toEqual(['bundled pg-query-stream']);
  });

  test('leaves out only the driver that cannot be bundled', async () => {
    const entry = workspace({
      ...driver('mysql'),
      ...driver('tedious'),
      'packages/db/node_modules/sqlite3/index.js': "module.exports = require('./addon.node');",
      'packages/db/node_modules/sqlite3/addon.node': '\0',
      ...loads('mysql', 'sqlite3', 'tedious'),
    });
    expect(await answer(entry)).toEqual(['bundled mysql', 'left out', 'bundled tedious']);
  });

  test.each(['binding.gyp', 'build/Release/driver.node', 'prebuilds/linux-x64/driver.node'])(
    'leaves out a driver with %s, so that a layer still provides it with its binary',
    async (file) => {
      const native = { [`packages/db/node_modules/oracledb/${file}`]: '' };
      const entry = workspace({ ...driver('oracledb'), ...native, ...loads('oracledb') });
      expect(await answer(entry)).toEqual(['left out']);
    },
  );

  test('leaves out a driver that externalModules names', async () => {
    const entry = workspace({ ...driver('mysql'), ...loads('mysql') });
    expect(await answer(entry, { externalModules: ['mysql'] })).toEqual(['left out']);
  });

  test.each(['@acme/db', '@acme/knex'])('has a driver that the installed package %s brings', async (name) => {
    const entry = workspace({ ...installed(name, 'mysql2', ['mysql2']), ...loads(name) });
    expect(await answer(entry)).toEqual(['bundled mysql2']);
  });

  test("does not give Knex another package's own driver, in place of a layer's", async () => {
    const entry = workspace({
      ...installed('@acme/db', 'mysql2', ['mysql2']),
      ...installed('knex', 'mysql2', []),
      ...loads('@acme/db', 'knex'),
    });
    expect(await answer(entry)).toEqual([expect.any(String), 'left out']);
  });

  test('leaves out a native driver that an installed package brings', async () => {
    const entry = workspace({
      ...installed('@acme/db', 'better-sqlite3', ['better-sqlite3']),
      'node_modules/@acme/db/node_modules/better-sqlite3/binding.gyp': '{}',
      ...loads('@acme/db'),
    });
    expect(await answer(entry)).toEqual(['left out']);
  });

  test.each(['knex', 'typeorm'])('leaves out a driver that only %s can find', async (orm) => {
    const entry = workspace({ ...installed(orm, 'tedious', ['tedious']), ...loads(orm) });
    expect(await answer(entry)).toEqual(['left out']);
  });

  test('has the driver of a package that TypeORM names only if the function imports that package too', async () => {
    const packages = { ...installed('typeorm', 'mssql', []), ...installed('mssql', 'tedious', ['tedious']) };
    expect(await answer(workspace({ ...packages, ...loads('typeorm') }))).toEqual(['left out']);
    expect(await answer(workspace({ ...packages, ...loads('mssql') }))).toEqual(['bundled tedious']);
  });

  test('leaves out a driver that an installed package can find, but only Knex imports', async () => {
    const entry = workspace({
      ...installed('@acme/db', 'mysql2', ['mysql2', 'tedious']),
      ...installed('knex', 'tedious', []),
      ...loads('@acme/db', 'knex'),
    });
    expect(await answer(entry)).toEqual(['bundled mysql2', 'left out']);
  });
});
