import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findPaths } from '../support/paths.ts';
import { type Files, readArchive, writeArchive } from './archive.ts';

const wire = (...samples: object[]) => `${JSON.stringify(samples, null, 2)}\n`;
const [kept, refused, added] = [{ name: 'kept' }, { name: 'refused' }, { name: 'added' }];
const consumed = { ...refused, consumed: true };
const first = { 'sql/same.sql': 'same', 'cli.txt': 'old', 'wire.json': wire(refused, kept) };
const second = { 'sql/same.sql': 'same', 'cli.txt': 'new', 'wire.json': wire(consumed, kept, added) };

function written() {
  const root = mkdtempSync(join(tmpdir(), 'relaybox-archive-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const archive = new Map<string, Files>(Object.entries({ first, second }));
  writeArchive(root, archive);
  return { root, archive };
}

test('a release stores only the files and samples that differ, and is read whole', () => {
  const { root, archive } = written();
  expect(findPaths('second/**/*.*', { cwd: root }).sort()).toEqual(['second/cli.txt', 'second/wire.json']);
  expect(readFileSync(join(root, 'second/wire.json'), 'utf8')).toBe(wire(consumed, added));
  expect(readArchive(root, ['first', 'second'])).toEqual(archive);
});

test('recording an earlier release again changes no file of a later one', () => {
  const { root, archive } = written();
  archive.set('first', { ...first, 'sql/same.sql': 'other' });
  writeArchive(root, archive);
  expect(readArchive(root, ['first', 'second'])).toEqual(archive);
});

test('a release without a folder does not pass for the previous one', () => {
  expect(() => readArchive(written().root, ['first', 'second', 'third'])).toThrow('is missing');
});
