import { expect, it } from 'vitest';
import { isDeep } from '../support/depth.ts';
import { failuresOf, scenarioOf } from './explore.ts';

const SEEDS = isDeep ? 50 : 15;

it.each(Array.from({ length: SEEDS }, (_, seed) => seed))('seed %i keeps every promise', async (seed) => {
  expect(await failuresOf(await scenarioOf(seed)), `npm run simulate -- --seed ${seed} --shrink`).toEqual([]);
});
