import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { sourcesOf } from '../../../local/assembly/bundle-sources.ts';
import { projectFolder } from '../../support/project-folder.ts';

const own = ['services/api.ts', 'packages/dist/same.js', 'infra/inside.ts'];
const sources = [...own, 'node_modules/a/index.js'];

test.each([
  ['its source map', 'index.js.map', JSON.stringify({ sources: sources.map((path) => `../../../${path}`) })],
  ["esbuild's comments", 'index.js', sources.map((path) => `// ${path}\n`).join('')],
])("a bundle's own sources are found by %s", (_, file, text) => {
  const root = projectFolder({
    ...Object.fromEntries(sources.map((path) => [path, ''])),
    [`infra/cdk.out/asset.1/${file}`]: text,
  });
  using _cwd = vi.spyOn(process, 'cwd').mockReturnValue(join(root, 'infra'));
  expect(sourcesOf(join(root, 'infra/cdk.out/asset.1/index.js'))).toEqual(
    own.map((path) => join(root, path)),
  );
});
