import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { OutsideSources } from '../../../local/assembly/outside-sources.ts';
import { projectFolder } from '../../support/project-folder.ts';

const sources = ['services/api.ts', 'packages/dist/same.js', 'node_modules/a/index.js', 'infra/inside.ts'];

test.each([
  ['its source map', 'index.js.map', JSON.stringify({ sources: sources.map((path) => `../../../${path}`) })],
  ["esbuild's comments", 'index.js', sources.map((path) => `// ${path}\n`).join('')],
])("a bundle's sources are found by %s, and only a new text counts as a change", (_, file, text) => {
  const root = projectFolder({
    ...Object.fromEntries(sources.map((path) => [path, 'old'])),
    [`infra/cdk.out/asset.1/${file}`]: text,
  });
  using _cwd = vi.spyOn(process, 'cwd').mockReturnValue(join(root, 'infra'));
  const outside = new OutsideSources(() => undefined);
  onTestFinished(() => outside.follow([]));
  outside.follow([join(root, 'infra/cdk.out/asset.1/index.js')]);

  for (const path of sources) writeFileSync(join(root, path), path.includes('same') ? 'old' : 'new');
  expect(outside.takeChanged()).toEqual([join(root, 'services/api.ts')]);
  rmSync(join(root, 'packages'), { recursive: true });
  expect(outside.takeChanged()).toEqual([join(root, 'packages/dist/same.js')]);
});

test('a synth that stamps a source with new text does not start synths forever', () => {
  const root = projectFolder({
    'stamp.ts': '',
    'api.ts': '',
    'infra/cdk.out/asset.1/index.js': '// stamp.ts\n// api.ts\n',
  });
  using _cwd = vi.spyOn(process, 'cwd').mockReturnValue(join(root, 'infra'));
  const outside = new OutsideSources(() => undefined);
  onTestFinished(() => outside.follow([]));
  outside.follow([join(root, 'infra/cdk.out/asset.1/index.js')]);
  let synths = 0;
  function changedAfterSynth(...written: string[]) {
    for (const file of written) writeFileSync(join(root, file), String(++synths));
    outside.dropGenerated();
    return outside.takeChanged();
  }

  expect([1, 2, 3].map(() => changedAfterSynth('stamp.ts').length)).toEqual([1, 1, 0]);
  expect(changedAfterSynth('stamp.ts', 'api.ts')).toEqual([join(root, 'api.ts')]);
});
