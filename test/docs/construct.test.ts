import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { constructReference, gapsInReference } from '../support/construct-reference.ts';
import { GENERATED } from '../support/reference-text.ts';

const PAGE = resolve('docs/construct.md');

it('every prop and public member of a construct has a comment, and every optional prop has a default', () => {
  expect(gapsInReference()).toEqual([]);
});

it('docs/construct.md says what the types and their comments say (npm run docs:reference rewrites it)', async () => {
  const [opening] = readFileSync(PAGE, 'utf8').split(GENERATED);
  await expect(`${opening}${GENERATED}\n\n${constructReference()}`).toMatchFileSnapshot(PAGE);
});
