/** Stops one operation after each of its statements, and runs another on the same id or key. `fast-pairs.ts` names those that run elsewhere. */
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
