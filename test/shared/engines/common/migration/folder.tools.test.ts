import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect, it, onTestFinished } from 'vitest';
import { migrationFiles } from '../../../../../shared/engines/postgres/schema/migration-files.ts';

const PROGRAM = `
import { migrationsFolder } from './shared/engines/common/migration/folder.ts';
process.stdout.write(migrationsFolder(import.meta.url, typeof __dirname === 'string' ? __dirname : undefined));`;

it.each([
  ['cjs', 'defined'],
  ['esm', 'defined'],
  ['cjs', 'bundle'],
] as const)(
  "a bundle (%s) that defines import.meta.dirname finds our migrations in the %s folder, and not the application's",
  async (format, ours) => {
    const root = realpathSync(mkdtempSync(join(tmpdir(), 'relaybox-bundle-')));
    onTestFinished(() => rmSync(root, { recursive: true }));
    for (const parent of ['bundle', 'defined'])
      mkdirSync(join(root, parent, 'migrations'), { recursive: true });
    const folder = join(root, ours, 'migrations');
    for (const file of migrationFiles) writeFileSync(join(folder, file), '');
    const outfile = join(root, 'bundle', format === 'cjs' ? 'main.cjs' : 'main.mjs');
    await build({
      stdin: { contents: PROGRAM, resolveDir: process.cwd() },
      define: { 'import.meta.dirname': JSON.stringify(join(root, 'defined')) },
      bundle: true,
      platform: 'node',
      logLevel: 'error',
      format,
      outfile,
    });

    expect(execFileSync(process.execPath, [outfile], { encoding: 'utf8' })).toBe(folder);
  },
);
