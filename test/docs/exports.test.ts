import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { exportsReference, exportsWithoutComment } from '../support/exports-reference.ts';
import { GENERATED } from '../support/reference-text.ts';

const PAGE = resolve('docs/exports.md');

it('every export has a comment', () => {
  expect(exportsWithoutComment()).toEqual([]);
});

it('a name that several entry points export is described once', () => {
  const withoutTargets = exportsReference().replace(/\]\([^)]+\)/g, ']');
  const rows = withoutTargets.split('\n').filter((line) => line.startsWith('| ['));
  expect(rows).toEqual([...new Set(rows)]);
  expect(withoutTargets.split('\n## relaybox/sqlserver/lambda\n')[1]).toContain('[`withTransaction`]');
});

it('docs/exports.md lists every export of every entry point (npm run docs:reference rewrites it)', async () => {
  const [opening] = readFileSync(PAGE, 'utf8').split(GENERATED);
  await expect(`${opening}${GENERATED}\n\n${exportsReference()}`).toMatchFileSnapshot(PAGE);
});
