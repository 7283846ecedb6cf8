import { existsSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path/posix';
import { expect, test } from 'vitest';
import { findPaths } from './paths.ts';
import { testFiles } from './projects.ts';

const MIRRORED = /^test\/(shared|cli|local|infra|scripts)\//;

/** A test with helper files has a folder of its own name, and then counts as a test of the folder above. */
function subjectOf(file: string): string {
  const [stem = ''] = basename(file).split('.');
  const folder = relative('test', dirname(file));
  return basename(folder) === stem && !existsSync(folder) ? dirname(folder) : join(folder, stem);
}

test('a test’s path names the source file or folder that it tests', () => {
  const mirrored = testFiles.filter((file) => MIRRORED.test(file));
  expect(mirrored).toContain('test/shared/core/backoff.test.ts');
  expect(mirrored.filter((file) => findPaths(`${subjectOf(file)}{,.ts,.tsx,.js}`).length === 0)).toEqual([]);
});
