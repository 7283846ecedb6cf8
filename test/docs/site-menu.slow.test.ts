import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { menuOf } from '../../docs/.site/menu.ts';

const index = readFileSync('docs/index.md', 'utf8').replaceAll('\r\n', '\n');
const entries = menuOf(index).flatMap(({ items }) => items);

it("the site's menu has every page and every question that docs/index.md lists", () => {
  const listed = index.match(/(?<=^- \[)[^\]]+/gm) ?? [];
  expect(listed).toContain('How do I retry all failed jobs?');
  expect(entries.map(({ text }) => text).sort()).toEqual(listed.toSorted());
});

it('a question leads to its section', () => {
  expect(entries).toContainEqual({ text: 'How do I retry all failed jobs?', link: '/operations#requeue' });
});

it("the questions come last, so that a page's own entry decides which page is next", () => {
  expect(menuOf(index).at(-1)?.text).toBe('Common questions');
});
