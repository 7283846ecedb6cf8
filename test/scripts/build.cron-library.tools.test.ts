import { execFileSync } from 'node:child_process';
import { build } from 'esbuild';
import { describe, expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };

const sourceOf = (entry: keyof typeof manifest.exports & `./${string}`) =>
  Object(manifest.exports[entry]).module.replace(/dist\/(.*)\.js/, '$1.ts');

/** Every package that the file can reach, also by a dynamic import, and before any tree-shaking. */
async function reachablePackages(file: string): Promise<string[]> {
  const { metafile } = await build({
    entryPoints: [file],
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    metafile: true,
    write: false,
  });
  return Object.values(metafile.inputs).flatMap(({ imports }) => imports.map(({ path }) => path));
}

function loadsCron(file: string): boolean {
  const script = `
    let loaded = false;
    (await import('node:module')).registerHooks({
      resolve(specifier, context, next) {
        loaded ||= specifier === 'croner';
        return next(specifier, context);
      },
    });
    await import(${JSON.stringify(file)});
    console.log(loaded);`;
  return JSON.parse(
    execFileSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' }),
  );
}

describe('the cron library', () => {
  it.each(['./postgres', './postgres/lambda', './postgres/host', './sqlserver/lambda', './lambda'] as const)(
    'cannot get into a bundle through %s',
    async (entry) => {
      expect(await reachablePackages(sourceOf(entry))).not.toContain('croner');
    },
  );

  it('is not loaded by a function without a schedule', () => {
    expect(loadsCron(sourceOf('./postgres/lambda'))).toBe(false);
  });

  it('comes with relaybox/schedule', async () => {
    expect(await reachablePackages(sourceOf('./schedule'))).toContain('croner');
    expect(loadsCron(sourceOf('./schedule'))).toBe(true);
  });
});
