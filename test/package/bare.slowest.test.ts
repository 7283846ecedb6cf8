import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';
import { pageFiles } from '../../cli/console/page.ts';
import { createDatabase, type TestDatabase } from '../support/database.ts';
import { run } from './outside.ts';

const root = process.cwd();

/** The named code blocks that `project/main.ts.txt` runs. */
const examples = {
  'own-transaction': ['docs/producing.md', 'own-transaction.ts'],
  middy: ['docs/producing.md', 'with-middy.ts'],
  'place-order': ['docs/start.md', 'functions/place-order.ts'],
  'write-invoice': ['docs/start.md', 'functions/write-invoice.ts'],
  audit: ['docs/guides/handle-once.md', 'audit.ts'],
} as const;

describe('the package, in a project without the optional peers', () => {
  const project = inject('outside').bare;
  let database: TestDatabase;

  const inProject = (file: string, args: readonly string[]) =>
    run(project, [file, ...args], {
      RELAYBOX_DATABASE_URL: database.url,
      RELAYBOX_SOURCE: 'billing',
      RELAYBOX_INBOX_SOURCE: 'shop',
    });

  async function compile(name: string, options: Record<string, unknown>, include = ['src']): Promise<string> {
    const config = {
      compilerOptions: { target: 'ES2025', strict: true, types: ['node'], rootDir: 'src', ...options },
      include,
    };
    writeFileSync(join(project, name), JSON.stringify(config));
    return await inProject(process.execPath, ['node_modules/typescript/bin/tsc', '-p', name]);
  }

  beforeAll(async () => {
    database = await createDatabase();
    mkdirSync(join(project, 'src'));
    for (const [name, [page, block]] of Object.entries(examples)) {
      const code = readFileSync(join(root, page), 'utf8')
        .split(`\`\`\`ts\n// ${block}\n`)[1]
        ?.split('```')[0];
      writeFileSync(join(project, `src/${name}.ts`), code ?? expect.fail(`${page} has no block ${block}`));
    }
    cpSync(join(root, 'test/package/project/main.ts.txt'), join(project, 'src/main.ts'));
  });

  afterAll(async () => {
    await database.drop();
  });

  it('has sources, source maps and the README’s links, but no tests', () => {
    const shipped = readdirSync(join(project, 'node_modules/relaybox'), {
      recursive: true,
      encoding: 'utf8',
    });
    expect(shipped.filter((file) => /^(test|examples|scripts|docs\/\.site)(\/|$)/.test(file))).toEqual([]);
    const links = readFileSync(join(root, 'README.md'), 'utf8').match(/(?<=\]\()[^)#]+/g) ?? [];
    expect(shipped).toEqual(
      expect.arrayContaining(['shared/index.ts', 'dist/shared/index.js.map', ...links]),
    );
  });

  it('includes the console’s page', () => {
    const page = readdirSync(join(project, 'node_modules/relaybox/dist/cli/console/page'));
    expect(page.toSorted()).toEqual(Object.keys(pageFiles).toSorted());
  });

  it('compiles the docs’ examples as a Node project', async () => {
    await compile('tsconfig.json', { module: 'NodeNext', outDir: 'out', skipLibCheck: true });
  });

  it('compiles them for a bundler', async () => {
    const bundler = { module: 'ESNext', moduleResolution: 'bundler', noEmit: true, skipLibCheck: true };
    await compile('tsconfig.bundler.json', bundler);
  });

  it('has declarations that compile without skipLibCheck', async () => {
    // Ignore errors in other packages: middy's declarations import a package that it does not install.
    const output = await compile('tsconfig.strict.json', {
      module: 'NodeNext',
      noEmit: true,
      skipLibCheck: false,
    }).catch((error: Error) => error.message);
    const ours = /^(src|node_modules\/relaybox)\/.*error TS.*$/gm;
    expect(output.match(ours) ?? []).toEqual([]);
  });

  it('compiles a program without middy, and checks every library', async () => {
    const include = ['src/write-invoice.ts', 'src/audit.ts'];
    await compile('tsconfig.plain.json', { module: 'NodeNext', noEmit: true, skipLibCheck: false }, include);
  });

  it('says what to install for relaybox local', async () => {
    await expect(inProject('npx', ['relaybox', 'local'])).rejects.toThrow('npm install --save-dev fauxqs@');
  });

  it('migrates a database by its URL, and runs the examples against it', async () => {
    await inProject('npx', ['relaybox', 'migrate', '--url', database.url]);
    const output = await inProject(process.execPath, ['out/main.js']);
    expect(output).toContain('all examples ran');
    const status = await inProject('npx', ['relaybox', 'status', '--url', database.url, '--json']);
    expect(JSON.parse(status)).toBeTypeOf('object');
  });
});
