import { afterAll, assert, test } from 'vitest';
import { FAST_PAIRS } from './fast-pairs.ts';
import { faultsOf, nameOf, pairs } from './pairs.ts';
import { dropStages, onStage } from './stage.ts';

afterAll(dropStages);

for (const name of FAST_PAIRS) {
  test.concurrent(name, async ({ expect }) => {
    const pair = pairs.find((each) => nameOf(each) === name);
    assert(pair, 'No pair has this name. If you renamed or moved an operation, change fast-pairs.ts too.');
    expect(await onStage((stage) => faultsOf(stage, pair))).toEqual([]);
  });
}
