import { readFileSync } from 'node:fs';
import { dirname, join, matchesGlob } from 'node:path';
import { expect, it } from 'vitest';
import { findPaths } from '../support/paths.ts';

const { files }: { files: string[] } = JSON.parse(readFileSync('package.json', 'utf8'));

/** The last entry of `files` that names the path or a folder above it decides. npm always adds package.json. */
function isPacked(path: string): boolean {
  const entry = ['package.json', ...files].findLast((each) => {
    const pattern = each.replace(/^!/, '');
    return matchesGlob(path, pattern) || matchesGlob(path, `${pattern}/**`);
  });
  return entry !== undefined && !entry.startsWith('!');
}

const pages = findPaths('**/*.md', { exclude: ['**/node_modules'] }).filter(isPacked);

it('tells the files of the package from those that only a clone has', () => {
  expect(pages).toEqual(expect.arrayContaining(['README.md', 'CHANGELOG.md', 'docs/api/relaybox.cdk.md']));
  expect(['test/bench/README.md', 'local/demo/main.ts', 'docs/.site/build.ts'].filter(isPacked)).toEqual([]);
});

it('each link of each page in the package leads to a file that the package contains', () => {
  const outside = pages.flatMap((page) =>
    [...readFileSync(page, 'utf8').matchAll(/\]\((?!\w+:)([^)#\s]+)/g)]
      .filter(([, target = '']) => !isPacked(join(dirname(page), target)))
      .map(([, target]) => `${page} → ${target}`),
  );
  expect(outside).toEqual([]);
});
