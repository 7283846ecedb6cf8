/** `npm run simulate`: explores new seeds, shrinks a failing one, or replays a history. */
import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { failuresOf, format, scenarioOf, shrink } from './explore.ts';
import { type Scenario, simulate } from './simulate.ts';

const USAGE = `Usage: npm run simulate -- <options>
  --minutes N [--from SEED] [--keep-going]  explore seeds until the first failure, or for the whole time
  --count N --from SEED                     the same for a number of seeds, however fast the machine is
  --seed SEED [--shrink]                    replay a seed, or the shortest scenario that fails like it
  --history FILE                            replay a scenario from a file`;

const { values } = parseArgs({
  options: {
    minutes: { type: 'string' },
    count: { type: 'string' },
    from: { type: 'string' },
    'keep-going': { type: 'boolean' },
    seed: { type: 'string' },
    shrink: { type: 'boolean' },
    history: { type: 'string' },
  },
});

async function explore(from: number, more: (done: number) => boolean): Promise<boolean> {
  let [seed, failed] = [from, 0];
  console.log(`Exploring from seed ${from}`);
  for (; more(seed - from) && (failed === 0 || values['keep-going']); seed++) {
    const [failure] = await failuresOf(await scenarioOf(seed));
    if (!failure) continue;
    failed += 1;
    console.log(`Seed ${seed} breaks "${failure.rule}": ${failure.text}`);
    if (failed === 1) console.log(`  Replay it with: npm run simulate -- --seed ${seed} --shrink`);
  }
  console.log(`${seed - from} seeds, ${failed} failed`);
  return failed === 0;
}

async function replay(scenario: Scenario): Promise<boolean> {
  const { history, violations } = await simulate(scenario);
  console.log(`${history.join('\n')}\n\n${format(scenario)}`);
  return violations.length === 0;
}

async function replaySeed(seed: number): Promise<boolean> {
  const rule = values.shrink && (await simulate(await scenarioOf(seed))).violations.at(-1)?.rule;
  return await replay(rule ? await shrink(seed, rule) : await scenarioOf(seed));
}

async function main(): Promise<boolean> {
  const [minutes, seed, from] = [values.minutes, values.seed, values.from ?? randomInt(2 ** 30)].map(Number);
  if (values.history) return await replay(JSON.parse(readFileSync(values.history, 'utf8')));
  if (Number.isInteger(seed)) return await replaySeed(Number(seed));
  const [end, count] = [Date.now() + minutes * 60_000, Number(values.count)];
  if (count > 0 && Number.isInteger(from)) return await explore(from, (done) => done < count);
  if (minutes > 0 && Number.isInteger(from)) return await explore(from, () => Date.now() < end);
  console.error(USAGE);
  return false;
}

process.exitCode = (await main()) ? 0 : 1;
