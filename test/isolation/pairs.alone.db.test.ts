/** Stops one operation after each of its statements, and runs another on the same id or key. `fast-pairs.ts` names those that run elsewhere. */
import { afterAll, expect, test } from 'vitest';
import { isDeep } from '../support/depth.ts';
import { ANCHORS, hasAnchor } from './anchors.ts';
import { FAST_PAIRS } from './fast-pairs.ts';
import { operations } from './operations/index.ts';
import { faultsOf, nameOf, pairs } from './pairs.ts';
import { dropStages, onStage } from './stage.ts';

afterAll(dropStages);

test('each anchor exists, and each operation meets one', () => {
  expect(operations.map(({ name }) => name)).toEqual(expect.arrayContaining([...ANCHORS]));
  const met = new Set(pairs.filter(hasAnchor).flat());
  expect(operations.filter((operation) => !met.has(operation))).toEqual([]);
});

for (const pair of isDeep ? pairs : pairs.filter(hasAnchor)) {
  if (FAST_PAIRS.includes(nameOf(pair))) continue;
  test.concurrent(nameOf(pair), async ({ expect }) => {
    expect(await onStage((stage) => faultsOf(stage, pair))).toEqual([]);
  });
}
