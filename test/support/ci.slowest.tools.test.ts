import { expect, test } from 'vitest';
import { filesOfTier, filesRunBy } from './ci.ts';
import { testsIn } from './tiers.ts';

test.each([
  ['rest', 'of the third tier', filesOfTier('slowest')],
  ['all', 'of every tier', testsIn('test')],
])('.ci/run %s runs each file %s once', (argument, _, files) => {
  expect(filesRunBy([argument]).sort()).toEqual(files.sort());
});
