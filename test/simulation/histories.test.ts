import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type Scenario, simulate } from './simulate.ts';

const folder = join(import.meta.dirname, 'histories');
const historyOf = (name: string): Scenario => JSON.parse(readFileSync(join(folder, `${name}.json`), 'utf8'));

it('a scenario replays exactly, and another chance gives another history', async () => {
  const scenario = historyOf('a-hanging-service-costs-no-attempt');
  const { history } = await simulate(scenario);
  expect((await simulate(scenario)).history).toEqual(history);
  expect((await simulate({ ...scenario, chance: scenario.chance + 1 })).history).not.toEqual(history);
});

describe('the history of a fault', () => {
  for (const name of readdirSync(folder).map((file) => file.replace('.json', ''))) {
    it(name.replaceAll('-', ' '), async () => {
      expect((await simulate(historyOf(name))).violations).toEqual([]);
    });
  }
});
