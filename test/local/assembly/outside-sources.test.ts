import { rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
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

describe('a source that changes during synths', () => {
  function watching() {
    const root = projectFolder({
      'stamp.ts': '',
      'api.ts': '',
      'new.ts': '',
      'infra/cdk.out/asset.1/index.js': '// stamp.ts\n// api.ts\n',
      'infra/cdk.out/asset.2/index.js': '// new.ts\n',
    });
    const cwd = vi.spyOn(process, 'cwd').mockReturnValue(join(root, 'infra'));
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const touched = vi.fn();
    const outside = new OutsideSources(touched);
    onTestFinished(() => {
      outside.follow([]);
      vi.useRealTimers();
      cwd.mockRestore();
    });
    outside.follow([join(root, 'infra/cdk.out/asset.1/index.js')]);
    let version = 0;
    const save = (file: string): void => writeFileSync(join(root, file), String(++version));
    const changed = (): string[] => outside.takeChanged().map((file) => basename(file));
    function changedAfterSynth(...written: string[]): string[] {
      for (const file of written) save(file);
      outside.putOffGenerated();
      return changed();
    }
    function changedAfter(seconds: number): string[] {
      vi.advanceTimersByTime(seconds * 1000);
      return changed();
    }
    return { root, outside, touched, save, changed, changedAfterSynth, changedAfter };
  }

  test('starts ever rarer synths if the synth stamps it, and holds up no other file', () => {
    const { changedAfterSynth, changedAfter } = watching();
    expect([1, 2, 3].map(() => changedAfterSynth('stamp.ts').length)).toEqual([1, 1, 0]);
    expect(changedAfterSynth('stamp.ts', 'api.ts')).toEqual(['api.ts']);
    expect(changedAfterSynth('stamp.ts')).toEqual([]);
    expect([changedAfter(79), changedAfter(1)]).toEqual([[], ['stamp.ts']]);
  });

  test('gets a synth for its last save, and then none', () => {
    const { touched, changedAfterSynth, changedAfter } = watching();
    for (const _ of [1, 2, 3]) changedAfterSynth('api.ts');
    expect(changedAfter(5)).toEqual(['api.ts']);
    expect(touched).toHaveBeenCalled();
    expect([changedAfterSynth(), changedAfter(86_400)]).toEqual([[], []]);
  });

  test('does not wait if it was also saved between two synths', () => {
    const { save, changed, changedAfterSynth } = watching();
    for (const _ of [1, 2, 3]) changedAfterSynth('api.ts');
    save('api.ts');
    expect(changed()).toEqual(['api.ts']);
    expect(changedAfterSynth('api.ts')).toEqual(['api.ts']);
  });

  test('starts no synth if the synth has just created it', () => {
    const { root, outside, touched, save, changed } = watching();
    save('new.ts');
    outside.follow([join(root, 'infra/cdk.out/asset.2/index.js')]);
    expect(changed()).toEqual([]);
    expect(touched).not.toHaveBeenCalled();
  });
});
