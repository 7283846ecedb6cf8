/** Change or delete a saved block only together with a break in the changelog. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { callsWithUnknownFlags } from '../support/documented-commands.ts';
import { compileSnippets, pagesIn } from '../support/snippets.ts';
import { savedManual } from './manual.ts';
import { releases } from './releases.ts';

const pages = pagesIn(savedManual).map((page) => readFileSync(join(savedManual, page), 'utf8'));

test("the saved pages are the last release's", () => {
  const versions = new Set(pages.map((page) => /^# .* in (\S+)/.exec(page)?.[1]));
  expect([...versions]).toEqual([releases.at(-1)?.version]);
});

test("every TypeScript block of the last release's manual compiles today", () => {
  const { blocks, errors } = compileSnippets(savedManual);
  expect(blocks).toBeGreaterThan(10);
  expect(errors).toBe('');
});

test("every command of the last release's manual has its flags today", () => {
  expect(pages.join()).toContain('relaybox migrate --');
  expect(callsWithUnknownFlags(pages)).toEqual([]);
});
