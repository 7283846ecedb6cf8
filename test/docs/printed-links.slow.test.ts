import { existsSync, globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { anchorsOf } from './anchors.ts';

function isBroken(link: string): boolean {
  const [page = '', anchor] = link.split('#');
  return !existsSync(page) || (anchor !== undefined && !anchorsOf(page).includes(anchor));
}

it('every link in the source leads to a page and a heading', () => {
  const links = globSync('{shared,infra,cli,local}/**/*.{ts,tsx,sql}').flatMap(
    (file) => readFileSync(file, 'utf8').match(/\bdocs\/[\w/-]+\.md(#[\w-]+)?/g) ?? [],
  );
  expect(links).toContain('docs/metrics.md');
  expect(links.filter(isBroken)).toEqual([]);
});
