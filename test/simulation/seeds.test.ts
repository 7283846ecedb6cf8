import { expect, it } from 'vitest';
import { failuresOf, scenarioOf } from './explore.ts';

const SEEDS = 50;

it.each(Array.from({ length: SEEDS }, (_, seed) => seed))(
  'seed %i keeps every promise',
  { timeout: 300_000 },
  async (seed) => {
    expect(await failuresOf(scenarioOf(seed)), `npm run simulate -- --seed ${seed} --shrink`).toEqual([]);
  },
);
