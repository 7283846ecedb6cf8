import { rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Changes } from '../../../local/assembly/changes.ts';
import { projectFolder } from '../../support/project-folder.ts';

function watching(synthBeganAt = Number.POSITIVE_INFINITY) {
  const files = { 'stamp.ts': 'old', 'api.ts': 'old', 'infra/stack.ts': 'old' };
  const root = projectFolder(files);
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(join(root, 'infra'));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => {
    vi.useRealTimers();
    cwd.mockRestore();
  });
  const onDue = vi.fn();
  const changes = new Changes(onDue);
  for (const file of Object.keys(files)) changes.know(join(root, file), synthBeganAt);
  let version = 0;
  function save(file: string, text = String(++version), isNew = false): void {
    writeFileSync(join(root, file), text);
    changes.touch(join(root, file), isNew);
  }
  function remove(file: string): void {
    rmSync(join(root, file));
    changes.touch(join(root, file));
  }
  const changed = (): string[] => changes.take().map((file) => basename(file));
  function changedAfterSynth(...written: string[]): string[] {
    for (const file of written) save(file);
    changes.putOffGenerated();
    return changed();
  }
  function changedAfter(seconds: number): string[] {
    vi.advanceTimersByTime(seconds * 1000);
    return changed();
  }
  return { onDue, save, remove, changed, changedAfterSynth, changedAfter };
}

test('a new text and a removal need a synth, and a build that writes the same text again needs none', () => {
  const { save, remove, changed } = watching();
  save('api.ts');
  remove('stamp.ts');
  save('stamp.ts', 'old');
  expect(changed()).toEqual(['api.ts']);
  remove('stamp.ts');
  expect([changed(), changed()]).toEqual([['stamp.ts'], []]);
});

test('a file that is newer than the synth which has read it needs another', () => {
  expect(watching(0).changed()).toEqual(['stamp.ts', 'api.ts', 'stack.ts']);
});

test('a save that is undone needs a synth, because the last one may have read it', () => {
  const { save, changed } = watching();
  for (const text of ['new', 'old']) save('api.ts', text);
  expect(changed()).toEqual(['api.ts']);
});

test('a new file needs a synth, unless it is gone again', () => {
  const { save, remove, changed } = watching();
  for (const file of ['refund.ts', 'config.1712.mjs']) save(file, 'new', true);
  remove('config.1712.mjs');
  expect(changed()).toEqual(['refund.ts']);
});

describe('a source that changes during synths', () => {
  test('starts ever rarer synths if the synth stamps it, and holds up no other file', () => {
    const { changedAfterSynth, changedAfter } = watching();
    expect([1, 2, 3].map(() => changedAfterSynth('stamp.ts').length)).toEqual([1, 1, 0]);
    expect(changedAfterSynth('stamp.ts', 'api.ts')).toEqual(['api.ts']);
    expect(changedAfterSynth('stamp.ts')).toEqual([]);
    expect([changedAfter(79), changedAfter(1)]).toEqual([[], ['stamp.ts']]);
  });

  test('is suspected later in the working directory', () => {
    const { changedAfterSynth } = watching();
    const synths = Array.from({ length: 10 }, () => changedAfterSynth('infra/stack.ts').length);
    expect(synths.join('')).toBe('1111111110');
  });

  test('gets a synth for its last save, and then none', () => {
    const { onDue, changedAfterSynth, changedAfter } = watching();
    for (const _ of [1, 2, 3]) changedAfterSynth('api.ts');
    expect(changedAfter(5)).toEqual(['api.ts']);
    expect(onDue).toHaveBeenCalled();
    expect([changedAfterSynth(), changedAfter(86_400)]).toEqual([[], []]);
  });

  test('does not wait if it was also saved between two synths', () => {
    const { save, changed, changedAfterSynth } = watching();
    for (const _ of [1, 2, 3]) changedAfterSynth('api.ts');
    save('api.ts');
    expect(changed()).toEqual(['api.ts']);
    expect(changedAfterSynth('api.ts')).toEqual(['api.ts']);
  });
});
