/** The comparison of declarations cannot judge every type. These programs can: each makes and reads what it excuses. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { compile } from '../support/compile.ts';
import { type Entry, entriesOf } from './entries.ts';
import { recorded, releases } from './releases.ts';

mkdirSync('.local', { recursive: true });
const folder = mkdtempSync(resolve('.local/programs-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return `./${name}`;
}

/** Compiles the programs of these versions together. `locate` gives the file that stands for an entry point. */
function compileAll(versions: string[], locate: (entry: Entry, version: string) => string): Promise<string> {
  const entries = new Map(entriesOf('.').map((entry) => [entry.specifier, entry]));
  const programs = versions.map((version) => {
    const program = readFileSync(`test/releases/programs/${version}.ts`, 'utf8');
    expect(program, 'TypeScript 7 never finishes with `import *` of a record').not.toMatch(/\* as \w+ from 'relaybox/);
    const located = program.replace(/(?<=from ')relaybox[^']*/g, (name) => locate(entries.get(name) as Entry, version));
    return write(`${version}.ts`, located);
  });
  write('all.ts', programs.map((path) => `import '${path}';`).join('\n'));
  return compile(join(folder, 'all.ts'));
}

const versions = releases.map(({ version }) => version);

test('each program compiles against the release that it was written for', async () => {
  for (const release of releases) {
    const api = recorded(release, 'api.d.ts').replace(/^declare namespace relaybox/gm, 'export $&');
    write(`api-${release.version}.d.ts`, api);
  }
  const errors = await compileAll(versions, ({ namespace }, version) => {
    const entry = `import { ${namespace} } from './api-${version}.js';\nexport = ${namespace};`;
    return write(`${namespace}-${version}.d.cts`, entry).replace('.d.cts', '.cjs');
  });
  expect(errors).toBe('');
});

test('each program compiles today', async () => {
  expect(await compileAll(versions, ({ module }) => resolve(`${module}.ts`))).toBe('');
});
