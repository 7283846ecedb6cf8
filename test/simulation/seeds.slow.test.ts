import { expect, it } from 'vitest';
import { failuresOf, scenarioOf } from './explore.ts';

const SEEDS = 50;

it.each(Array.from({ length: SEEDS }, (_, seed) => seed))('seed %i keeps every promise', async (seed) => {
  expect(await failuresOf(await scenarioOf(seed)), `npm run simulate -- --seed ${seed} --shrink`).toEqual([]);
});
