/**
 * Two operations that can touch the same rows, with one stopped at each boundary between its statements.
 * The idea is that of PostgreSQL's `isolationtester`.
 */
import { afterAll, test } from 'vitest';
import { meet, type Operation, operations } from './operations/index.ts';
import { type Actor, Play } from './play.ts';
import { brokenPromises, endingOf } from './promises.ts';
import { overdue } from './rows.ts';
import { sample } from './sample.ts';
import { dropStages, onStage, type Stage } from './stage.ts';

type Pair = readonly [Operation, Operation];

/** The operation `first` makes `steps[0]` requests, and the other `steps[1]`. Then they take turns until both have ended. */
interface Schedule {
  readonly first: 0 | 1;
  readonly steps: readonly number[];
}

interface Result {
  readonly schedule: Schedule;
  /** Which of the schedule's stops came only after the operation had answered. */
  readonly late: readonly boolean[];
  /** No transaction was open when the turn changed. */
  readonly serial: boolean;
  /** The answers and the rows. */
  readonly outcome: string;
  readonly faults: readonly string[];
}

/** One request each, in turn. Two handlers can only meet if both have claimed before either locks a key. */
const IN_STEP = Array<number>(40).fill(1);

/** An operator's command may refuse a row that is replaced under it. It changes nothing there, and says so. */
const TRY_AGAIN = 'The message is locked, or its state has just changed';

const pairs = operations.flatMap((one, place) =>
  operations
    .slice(place)
    .filter((other) => meet(one, other))
    .map((other): Pair => [one, other]),
);

afterAll(dropStages);

for (const pair of sample(pairs, 10)) {
  test.concurrent(`${pair[0].name} beside ${pair[1].name}`, async ({ expect }) => {
    expect(await onStage((stage) => faultsOf(stage, pair))).toEqual([]);
  });
}

async function faultsOf(stage: Stage, pair: Pair): Promise<string[]> {
  const results: Result[] = [];
  for (const first of pair[0] === pair[1] ? ([0] as const) : ([0, 1] as const)) {
    for await (const result of everyStop(stage, pair, { first, steps: [] })) results.push(result);
    results.push(await run(stage, pair, { first, steps: IN_STEP }));
  }

  // Most outcomes equal that of a stop between two transactions. For the others, stop the second operation too.
  const serial = new Set(results.filter((result) => result.serial).map(({ outcome }) => outcome));
  const isExplained = (outcome: string) => serial.has(outcome) || outcome.includes(TRY_AGAIN);
  for (const { schedule } of results.filter((result) => result.serial && result.schedule.steps !== IN_STEP)) {
    if (results.every(({ outcome }) => isExplained(outcome))) break;
    for await (const result of everyStop(stage, pair, schedule))
      if (result.serial) serial.add(result.outcome);
  }

  return results.flatMap(({ schedule, outcome, faults }) =>
    [...faults, ...(isExplained(outcome) ? [] : [`no serial order gives ${outcome}`])].map(
      (fault) =>
        `${pair[schedule.first].name}, ${schedule.steps === IN_STEP ? 'in step' : `stopped after request ${schedule.steps}`}: ${fault}`,
    ),
  );
}

/** Adds one more stop to a schedule: after each request in turn, until the operation has answered. */
async function* everyStop(stage: Stage, pair: Pair, { first, steps }: Schedule): AsyncGenerator<Result> {
  for (let stop = 1; ; stop++) {
    const result = await run(stage, pair, { first, steps: [...steps, stop] });
    yield result;
    if (result.late[steps.length] !== false) return;
  }
}

async function run(stage: Stage, pair: Pair, schedule: Schedule): Promise<Result> {
  const play = await Play.begin(stage, pair);
  const late: boolean[] = [];
  let serial = true;
  for (let turn = 0; play.actors.some(({ ended }) => !ended); turn++) {
    const actor = play.actors[(schedule.first + turn) % 2] as Actor;
    await play.turn(actor, schedule.steps[turn]);
    late.push(actor.answer !== undefined || actor.requests.length < (schedule.steps[turn] ?? 0));
    if (serial && !actor.ended) serial = actor.gate.unanswered + (await stage.db.openTransactions()) === 0;
  }
  await play.finish();
  await play.deliverWakes();

  const faults = play.actors.flatMap(({ error }) => (error ? `error: ${error}` : []));
  if (play.deadlock) faults.push(`deadlock: ${play.deadlock}`);
  let ending = await endingOf(play.scene);
  const left = overdue(ending.messages).map(({ name }) => name);
  if (left.length > 0) {
    if (!pair.some(({ periodic }) => periodic)) faults.push(`left for the sweep: ${left}`);
    await play.sweep();
    ending = await endingOf(play.scene);
  }
  faults.push(...brokenPromises(ending));

  const answers = play.actors.map(({ answer }) => answer);
  // An operation beside itself has no first and second.
  if (pair[0] === pair[1]) answers.sort();
  const rows = ending.messages.map((message) => Object.values(message).join(' '));
  const done = Object.values(ending.done).map((names) => names.toSorted());
  return { schedule, late, serial, faults, outcome: [...answers, ...rows, ...done].join(' | ') };
}
