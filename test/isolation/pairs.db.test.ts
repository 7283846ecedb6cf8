import { afterAll, test } from 'vitest';
import { FAST_PAIRS } from './fast-pairs.ts';
import { faultsOf, nameOf, pairs } from './pairs.ts';
import { dropStages, onStage } from './stage.ts';

afterAll(dropStages);

for (const pair of pairs) {
  if (FAST_PAIRS.includes(nameOf(pair))) continue;
  test.concurrent(nameOf(pair), async ({ expect }) => {
    expect(await onStage((stage) => faultsOf(stage, pair))).toEqual([]);
  });
}
