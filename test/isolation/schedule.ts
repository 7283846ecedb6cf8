import type { Operation } from './operations/index.ts';
import { type Actor, Play } from './play.ts';
import { brokenPromises, type Ending, endingOf } from './promises.ts';
import { named, overdue } from './rows.ts';
import type { Stage } from './stage.ts';

export type Pair = readonly [Operation, Operation];

/** The two take turns, and `first` begins. `steps` limits the requests in each turn, as far as the list goes. */
export interface Schedule {
  readonly first: 0 | 1;
  readonly steps: readonly number[];
}

export interface Result {
  readonly schedule: Schedule;
  /** No transaction was open when the turn changed. */
  readonly serial: boolean;
  /** The answers and the rows. */
  readonly outcome: string;
  readonly faults: readonly string[];
  /** The request that waited at the schedule's last stop. Undefined if its operation had answered by then. */
  readonly next: string | undefined;
}

/** The shortest timeout that the product sets on the server. */
const SHORTEST_TIMEOUT_MS = 1_000;
/** A BEGIN by itself, on PostgreSQL. It locks nothing and sees nothing, so a stop after it equals the stop before it. */
const BEGIN = /^Q.{4}BEGIN/s;

/** Runs a schedule with one more stop: after each request in turn, until that operation has answered. */
export async function withEveryStop(stage: Stage, pair: Pair, { first, steps }: Schedule): Promise<Result[]> {
  const results: Result[] = [];
  for (let stop = 1; ; stop++) {
    const result = await run(stage, pair, { first, steps: [...steps, stop] });
    results.push(result);
    if (result.next === undefined) return results;
    if (BEGIN.test(result.next)) stop++;
  }
}

/** On a busy machine, a stop can last until a timeout changes the story. A real fault shows again. */
export async function run(stage: Stage, pair: Pair, schedule: Schedule): Promise<Result> {
  for (let tries = 1; ; tries++) {
    const began = performance.now();
    const result = await runOnce(stage, pair, schedule);
    if (result.faults.length === 0 || performance.now() - began < SHORTEST_TIMEOUT_MS || tries === 3)
      return result;
  }
}

async function runOnce(stage: Stage, pair: Pair, schedule: Schedule): Promise<Result> {
  const { first, steps } = schedule;
  const play = await Play.begin(stage, pair);
  let serial = true;
  let next: string | undefined;
  for (let turn = 0; play.actors.some(({ ended }) => !ended); turn++) {
    const actor = play.actors[(first + turn) % 2] as Actor;
    const stopped = await play.turn(actor, steps[turn]);
    if (turn === steps.length - 1 && stopped) next = actor.gate.next;
    if (serial && !actor.ended) serial = actor.gate.unanswered + (await stage.db.openTransactions()) === 0;
  }
  await play.finish();
  await play.deliverWakes();

  const faults = play.actors.flatMap(({ error }) => (error ? `error: ${error}` : []));
  if (play.deadlock) faults.push(`deadlock: ${play.deadlock}`);
  let ending = await endingOf(play.scene);
  const left = overdue(ending.messages).map(({ name }) => name);
  if (left.length > 0) {
    // Maintenance sends no wakes, so what it holds up or makes due has to wait.
    if (!pair.some(({ periodic }) => periodic)) faults.push(`left for the sweep: ${left}`);
    await play.sweep();
    ending = await endingOf(play.scene);
  }
  faults.push(...brokenPromises(ending));
  return { schedule, serial, faults, next, outcome: outcomeOf(play.actors, ending) };
}

/**
 * A claim skips a locked row and a later run takes it, which no serial order would do. So workers give no answer, the
 * rows count only after the last wake, and the order of effects only within a key.
 */
function outcomeOf([one, other]: readonly Actor[], { messages, done }: Ending): string {
  const answers = [one?.answer, other?.answer];
  // An operation beside itself has no first and second.
  if (one?.operation === other?.operation) answers.sort();
  const rows = messages.map((message) => Object.values(message).join(' '));
  return [...answers, ...rows, done.inbox.map(named).sort(), done.outbox.toSorted()].join(' | ');
}
