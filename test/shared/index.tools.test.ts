import { isBuiltin } from 'node:module';
import { build } from 'esbuild';
import { expect, test } from 'vitest';

test('the main entry imports no package, and no layer above messages', async () => {
  const { metafile } = await build({
    entryPoints: ['shared/index.ts'],
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    metafile: true,
    write: false,
  });
  const imported = Object.values(metafile.inputs).flatMap(({ imports }) => imports.map(({ path }) => path));
  expect(imported).toContain('shared/core/errors.ts');
  const allowed = (path: string) => isBuiltin(path) || /^shared\/(core|message)\//.test(path);
  expect(imported.filter((path) => !allowed(path))).toEqual([]);
});
