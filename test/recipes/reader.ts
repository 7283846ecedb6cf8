/** A reader of the manual, in a project outside the repository. The readers share it, one after another. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { buildSync } from 'esbuild';
import { expect, inject } from 'vitest';
import { emptyProject, npmInstall, pinned, run } from '../package/outside.ts';

/** A command that installs, in a shell block or within a sentence. */
export const INSTALL = /npm install [^`\r\n]+/g;

/** The order "undone" fails Relaybox's transaction at its commit. On any other connection, it stays. */
const TABLES = `
  CREATE TABLE orders (id text PRIMARY KEY);
  CREATE TABLE ledger (payment_id text, cents int);
  CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'refused at the commit'; END $$;
  CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON orders INITIALLY DEFERRED FOR EACH ROW
    WHEN (NEW.id = 'undone' AND current_setting('application_name') LIKE 'relaybox%') EXECUTE FUNCTION refuse();`;

/** Prisma would download engines that no recipe needs, look for updates and report its use. */
const ONLY_THE_REGISTRY = {
  npm_config_ignore_scripts: 'true',
  npm_config_audit: 'false',
  PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
  CHECKPOINT_DISABLE: '1',
  NO_UPDATE_NOTIFIER: '1',
  DO_NOT_TRACK: '1',
};

const COMPILER =
  '--ignoreConfig --noEmit --strict --skipLibCheck --module preserve --target es2025 --types node';

const { folder, tarball } = inject('packed');
const project = emptyProject(join(folder, 'recipes'));
const read = (file: string) => readFileSync(join(project, file), 'utf8');

await run(project, [...npmInstall, tarball, ...pinned('typescript', '@types/node')]);
const manifests = ['package.json', 'package-lock.json'].map((file) => [file, read(file)]);

/** A page's first code block that begins with this text. */
export function blockOf(page: string, beginning: string): string {
  const blocks = readFileSync(page, 'utf8').matchAll(/^```\w+\r?\n(.*?)^```/gms);
  const found = blocks.find(([, code]) => code.startsWith(beginning));
  return found?.[1] ?? expect.fail(`${page} has no block "${beginning}"`);
}

export class Reader {
  readonly #page: string;

  /** Takes the project back to Relaybox alone, and runs the page's command that installs this package. */
  static async of(page: string, installed: string): Promise<Reader> {
    const commands = readFileSync(page, 'utf8').match(INSTALL) ?? [];
    const command = commands.find((line) => line.split(' ').includes(installed));
    const reader = new Reader(page);
    // The install removes the previous reader's packages, because the manifests no longer have them.
    for (const entry of readdirSync(project))
      if (entry !== 'node_modules') rmSync(join(project, entry), { recursive: true });
    for (const [file, text] of manifests) reader.write(file, text);
    await reader.type(command ?? expect.fail(`${page} does not install ${installed}`));
    return reader;
  }

  private constructor(page: string) {
    this.#page = page;
  }

  type(command: string, env = {}): Promise<string> {
    return run(project, ['bash', '-e', '-c', command], { ...ONLY_THE_REGISTRY, ...env });
  }

  /** Types the page's first line that begins with this text. */
  typeLine(beginning: string): Promise<string> {
    const lines = readFileSync(this.#page, 'utf8').split(/\r?\n/);
    const line = lines.find((each) => each.startsWith(beginning));
    return this.type(line ?? expect.fail(`${this.#page} has no line "${beginning}"`));
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(join(project, file)), { recursive: true });
    writeFileSync(join(project, file), text);
  }

  /** Saves the blocks with these names, checks their types, and turns each into a `.js` file beside it. */
  async build(...files: string[]): Promise<void> {
    for (const file of files) this.write(file, blockOf(this.#page, `// ${file}`));
    await this.type(`npx tsc ${COMPILER} ${files.join(' ')}`);
    const options = { bundle: true, packages: 'external', platform: 'node', format: 'esm' } as const;
    buildSync({ ...options, absWorkingDir: project, entryPoints: files, outbase: '.', outdir: '.' });
  }

  /** Runs the body of an async function, which has a test `box` and its `orders()`. Resolves to what it returns. */
  async evaluate(body: string, env = {}): Promise<unknown> {
    this.write(
      'main.mjs',
      `import { writeFileSync } from 'node:fs';
      import { testRelaybox } from 'relaybox/testing';
      const box = await testRelaybox(${JSON.stringify({ url: inject('postgresUrl'), migrations: TABLES })});
      const orders = async () => (await box.query('SELECT id FROM orders ORDER BY id')).map(({ id }) => id);
      const result = await (async () => { ${body} })().finally(() => box.close());
      writeFileSync('result.json', JSON.stringify(result));`,
    );
    await this.type('node main.mjs', env);
    return JSON.parse(read('result.json'));
  }
}
