import { describe, expect, it } from 'vitest';
import { historyNames, historyOf } from './histories.ts';
import { simulate } from './simulate.ts';

it('a scenario replays exactly, and another chance gives another history', async () => {
  const scenario = historyOf('a-hanging-service-costs-no-attempt');
  const { history } = await simulate(scenario);
  expect((await simulate(scenario)).history).toEqual(history);
  expect((await simulate({ ...scenario, chance: scenario.chance + 1 })).history).not.toEqual(history);
});

describe('the history of a fault', () => {
  for (const name of historyNames) {
    it(name.replaceAll('-', ' '), async () => {
      expect((await simulate(historyOf(name))).violations).toEqual([]);
    });
  }
});
