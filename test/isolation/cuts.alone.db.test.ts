/** Each operation loses its connection at each boundary between its statements. */
import { afterAll, test } from 'vitest';
import { until } from '../support/until.ts';
import { type Operation, operations } from './operations/index.ts';
import { type Actor, Play } from './play.ts';
import { brokenPromises, type Ending, endingOf } from './promises.ts';
import { expireLeases, messagesIn, type Seen } from './rows.ts';
import { sample } from './sample.ts';
import { dropStages, onStage, type Stage } from './stage.ts';

/**
 * - `outage`: the request never arrives, and the next connections are refused. That must cost no message anything.
 * - `lost answer`: the server runs the request, and only that connection breaks. The guarantees let that cost an attempt.
 */
type Cut = 'outage' | 'lost answer';

/** Enough for one call to fail, because it tries a second connection. */
const REFUSALS = 2;

afterAll(dropStages);

for (const operation of sample(operations, 3)) {
  test.concurrent(`${operation.name} loses its connection`, async ({ expect }) => {
    expect(await onStage((stage) => faultsOf(stage, operation))).toEqual([]);
  });
}

async function faultsOf(stage: Stage, operation: Operation): Promise<string[]> {
  const whole = await Play.begin(stage, [operation]);
  await whole.finish();
  await whole.sweep();
  const uncut = await endingOf(whole.scene);
  const faults: string[] = [];
  for (const cut of ['outage', 'lost answer'] as const) {
    for (let steps = 0; ; steps++) {
      const found = await run(stage, operation, steps, cut, uncut);
      if (found === undefined) break;
      faults.push(...found.map((fault) => `${cut} at request ${steps + 1}: ${fault}`));
    }
  }
  return faults;
}

/** Undefined if the operation makes no more than `steps` requests. */
async function run(stage: Stage, operation: Operation, steps: number, cut: Cut, uncut: Ending) {
  const { db } = stage;
  const play = await Play.begin(stage, [operation]);
  const actor = play.actors[0] as Actor;
  const { gate } = actor;
  if (!(await play.turn(actor, steps))) return void (await play.finish());

  const before = await messagesIn(db);
  if (cut === 'lost answer') {
    gate.deafen();
    gate.pass();
    await play.quiet();
  }
  const unseen = leased(await messagesIn(db)).filter((name) => !leased(before).includes(name));
  gate.cut(cut === 'outage' ? REFUSALS : 0);
  await play.finish();
  gate.cut(0);
  await until(db.openTransactions, (open) => open === 0);

  // A worker cannot give back what it never heard that it had leased.
  const kept = leased(await messagesIn(db)).filter((name) => !unseen.includes(name));
  const faults = kept.map((name) => `left leased: ${name}`);

  // The caller tries again if it got an error.
  await expireLeases(db);
  if (actor.error !== undefined) await play.perform(actor);
  await play.deliverWakes();
  await play.sweep();
  const ending = await endingOf(play.scene);
  const mayCost = cut === 'lost answer' ? [...unseen, ...leased(before)] : [];
  return [...faults, ...brokenPromises(ending), ...differences(ending, uncut, mayCost)];
}

function leased(messages: readonly Seen[]): string[] {
  return messages.filter(({ state }) => state === 'Processing').map(({ name }) => name);
}

/** How an ending differs from that without a cut. Messages in `mayCost` may have used one more attempt. */
function differences(ending: Ending, uncut: Ending, mayCost: readonly string[]): string[] {
  const charged = ending.messages.filter(({ name, attempts }) => {
    const usual = uncut.messages.find((message) => message.name === name)?.attempts ?? 0;
    return attempts > usual + Number(mayCost.includes(name));
  });
  const faults = charged.map(({ name, attempts }) => `charged: ${name} has used ${attempts} attempts`);
  // A message that was charged for the cut waits for its retry, and so do the messages that depend on it.
  if (ending.messages.some(({ name, waits }) => waits && mayCost.includes(name))) return faults;
  const [states, usual] = [ending, uncut].map(({ messages, done }) =>
    messages
      .map(({ box, name, state }) => `${name} ${state}${done[box].includes(name) ? ' and done' : ''}`)
      .join(),
  );
  return states === usual ? faults : [...faults, `ends differently: ${states} in place of ${usual}`];
}
