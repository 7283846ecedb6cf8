import * as fc from 'fast-check';
import { anyScenario, type Scenario, simulate } from './simulate.ts';
import type { Violation } from './world.ts';

const fromSeed = (seed: number) => ({ seed, numRuns: 1, plugins: [fc.unbiased()] });

export async function scenarioOf(seed: number): Promise<Scenario> {
  return (await fc.sample(anyScenario, fromSeed(seed)))[0] as Scenario;
}

/** The violations of a scenario. */
export async function failuresOf(scenario: Scenario): Promise<Violation[]> {
  return (await simulate(scenario)).violations;
}

const SHRINK_RUNS = 60;

/** The shortest scenario found that breaks the same rule as the seed's. */
export async function shrink(seed: number, rule: string): Promise<Scenario> {
  const breaks = async (scenario: Scenario) =>
    (await simulate(scenario)).violations.some((each) => each.rule === rule);
  let runs = 0;
  let shortest = await scenarioOf(seed);
  async function holds(scenario: Scenario): Promise<boolean> {
    if (runs++ > SHRINK_RUNS || !(await breaks(scenario))) return true;
    shortest = scenario;
    return false;
  }
  // The assertion fails once it has shrunk the scenario.
  await fc.assert(fc.property(anyScenario, holds), fromSeed(seed)).catch(() => {});
  return await prune(shortest, breaks);
}

/** fast-check keeps steps that matter only for the timing. This drops steps and settings, and tries other chances. */
async function prune(
  scenario: Scenario,
  breaks: (scenario: Scenario) => Promise<boolean>,
): Promise<Scenario> {
  const { steps, settings } = scenario;
  const entries = Object.entries(settings);
  const smaller = [
    ...steps.map((_, index) => ({ ...scenario, steps: steps.toSpliced(index, 1) })),
    ...entries.map((_, index) => ({
      ...scenario,
      settings: Object.fromEntries(entries.toSpliced(index, 1)),
    })),
  ];
  for (const chance of [scenario.chance, 1, 2]) {
    for (const candidate of smaller)
      if (await breaks({ ...candidate, chance })) return await prune({ ...candidate, chance }, breaks);
  }
  return scenario;
}

/** A scenario as the text of a history file, with one step a line. */
export function format({ chance, settings, steps }: Scenario): string {
  const lines = steps.map((step) => `    ${JSON.stringify(step)}`).join(',\n');
  return `{\n  "chance": ${chance},\n  "settings": ${JSON.stringify(settings)},\n  "steps": [\n${lines}\n  ]\n}`;
}
