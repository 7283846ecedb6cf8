/**
 * Two operations that can touch the same rows, with one stopped at each boundary between its statements, in the manner
 * of PostgreSQL's `isolationtester`. Each schedule must end like one in which no transactions overlap, without an
 * error, a deadlock or a message that waits for the sweep.
 */
import { meet, operations } from './operations/index.ts';
import { type Pair, type Result, run, type Schedule, withEveryStop } from './schedule.ts';
import type { Stage } from './stage.ts';

/** One request each, in turn. Two handlers only meet if both have claimed before either locks a key. */
const IN_STEP = Array<number>(40).fill(1);

/** An operator's command may refuse a row that is replaced under it. It changes nothing there, and says so. */
const TRY_AGAIN = 'The message is locked, or its state has just changed';

export const pairs = operations.flatMap((one, place) =>
  operations
    .slice(place)
    .filter((other) => meet(one, other))
    .map((other): Pair => [one, other]),
);

export const nameOf = ([one, other]: Pair): string => `${one.name} beside ${other.name}`;

export async function faultsOf(stage: Stage, pair: Pair): Promise<string[]> {
  const results: Result[] = [];
  for (const first of pair[0] === pair[1] ? ([0] as const) : ([0, 1] as const)) {
    results.push(...(await withEveryStop(stage, pair, { first, steps: [] })));
    results.push(await run(stage, pair, { first, steps: IN_STEP }));
  }
  const odd = await withoutSerialOrder(stage, pair, results);
  return [
    ...results.flatMap(({ schedule, faults }) => faults.map((fault) => `${title(pair, schedule)}: ${fault}`)),
    ...odd.map(({ schedule, outcome }) => `${title(pair, schedule)}: no serial order gives ${outcome}`),
  ];
}

/** Most outcomes equal that of a stop between two transactions. For the others, this stops the second operation too. */
async function withoutSerialOrder(stage: Stage, pair: Pair, results: readonly Result[]): Promise<Result[]> {
  let odd = unlike(results, results).filter(({ outcome }) => !outcome.includes(TRY_AGAIN));
  for (const { schedule, serial } of results) {
    if (odd.length > 0 && serial && schedule.steps !== IN_STEP)
      odd = unlike(odd, await withEveryStop(stage, pair, schedule));
  }
  return odd;
}

/** The results whose outcome none of the serial ones among `others` has. */
function unlike(results: readonly Result[], others: readonly Result[]): Result[] {
  return results.filter(({ outcome }) => !others.some((other) => other.serial && other.outcome === outcome));
}

function title(pair: Pair, { first, steps }: Schedule): string {
  return `${pair[first].name}, ${steps === IN_STEP ? 'in step' : `stopped after request ${steps}`}`;
}
