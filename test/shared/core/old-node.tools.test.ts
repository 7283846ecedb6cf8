import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { transformSync } from 'esbuild';
import { expect, it } from 'vitest';
import manifest from '../../../package.json' with { type: 'json' };

/** Loads two entry points on a Node that claims this version, and ends without waiting for another tick. */
function loadOn(version: string): { stdout: string; stderr: string } {
  const program = `
    Object.defineProperty(process.versions, 'node', { value: '${version}' });
    require('./shared/index.ts');
    console.log(typeof require('./shared/engines/postgres/index.ts').postgresOutbox);
    process.exit();`;
  return spawnSync(process.execPath, ['--input-type=commonjs', '--eval', program], { encoding: 'utf8' });
}

it('says once that Node is too old, and still loads', () => {
  const { stdout, stderr } = loadOn('20.19.0');
  expect(stderr.match(/needs Node.js 22 or later, but this is Node.js 20.19.0/g)).toHaveLength(1);
  expect(stdout.trim()).toBe('function');
});

it('says nothing on Node 22', () => {
  expect(loadOn('22.12.0').stderr).not.toContain('Relaybox');
});

it('loads in a bundle that runs without Node', () => {
  const { code } = transformSync(readFileSync('shared/core/old-node.ts', 'utf8'), {
    loader: 'ts',
    format: 'iife',
  });
  expect(() => runInNewContext(code)).not.toThrow();
});

it('is the first import of every entry point', () => {
  const built = Object.values(manifest.exports).flatMap((entry) =>
    typeof entry === 'string' ? [] : entry.module,
  );
  for (const file of [...built, manifest.bin.relaybox]) {
    const source = readFileSync(file.replace('dist/', '').replace(/js$/, 'ts'), 'utf8');
    expect(/^(import|export) .*/m.exec(source)?.[0], file).toMatch(/core\/old-node/);
  }
});
