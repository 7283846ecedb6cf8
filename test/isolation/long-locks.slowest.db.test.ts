/**
 * The application keeps a transaction open for longer than a worker's whole invocation. The worker may wait with the
 * messages that need that lock. It must get on with the others, and must not take the lock for an outage.
 */
import { afterAll, test } from 'vitest';
import { RetryAfter } from '../../shared/core/errors.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { until } from '../support/until.ts';
import { type Handler, RELAY } from './instance.ts';
import { lockWaits } from './lock-waits.ts';
import { meet, type Operation, operations } from './operations/index.ts';
import { type Actor, Play } from './play.ts';
import { brokenPromises, endingOf } from './promises.ts';
import { DESTINATION, expireLeases, idOf, messagesIn, overdue } from './rows.ts';
import { sample } from './sample.ts';
import { dropStages, onStage, type Stage } from './stage.ts';

const INVOCATION_MS = 10_000;
/** A worker's lock timeout is 1 s, and it looks for new messages every 2 s. The rest is for a busy machine. */
const LONGEST_WAIT_MS = 7_000;
const BYSTANDER = 'bystander';

const workers = operations.filter(({ worker }) => worker);

afterAll(dropStages);

/** A starved process can miss `LONGEST_WAIT_MS`. The steps are the same in each try, so a real fault fails them all. */
const retried = { retry: 2 };

for (const worker of sample(workers, 1)) {
  test.concurrent(`${worker.name} meets a lock that stays`, retried, async ({ expect }) => {
    expect(await onStage((stage) => faultsOf(stage, withBystander(worker)))).toEqual([]);
  });
}

async function faultsOf(stage: Stage, worker: Operation): Promise<string[]> {
  const faults: string[] = [];
  // Each wait takes real time, so a statement is held up only once.
  const heldUp = new Set<string>();
  for (const holder of operations.filter((other) => other.application && meet(other, worker))) {
    const beforeCommit = (await requestsOf(stage, holder)) - 1;
    for (let steps = 0, inside = true; inside; steps++) {
      const play = await Play.begin(stage, [worker, holder], INVOCATION_MS);
      const [working, holding] = play.actors as [Actor, Actor];
      inside = await play.turn(working, steps);
      await play.turn(holding, beforeCommit);
      const hasLocks = holding.gate.unanswered === 0;
      await play.turn(working);
      const [wait] = hasLocks && working.answer === undefined ? await lockWaits(stage.db) : [];
      if (wait && !heldUp.has(wait.statement)) {
        heldUp.add(wait.statement);
        const found = await keepWaiting(play, working);
        faults.push(
          ...found.map((fault) => `${holder.name} at request ${steps + 1}: ${fault}, in ${wait.statement}`),
        );
      }
      await play.finish();
    }
  }
  return faults;
}

/** Adds a message of another key while the worker is blocked, and keeps the lock until the worker has ended. */
async function keepWaiting(play: Play, working: Actor): Promise<string[]> {
  const { db, consumer } = play.scene;
  const messageType = String(working.operation.worker?.name);
  const message = { messageType, partitionKey: 'z', payload: '{}' };
  if (messageType === RELAY) await db.add([{ ...message, destination: DESTINATION, id: idOf(BYSTANDER) }]);
  else await db.inbox.ingest([inboxRow({ ...message, consumer, externalMessageId: BYSTANDER })]);
  working.gate.open();

  const faults = new Set<string>();
  const watch = async () => {
    const waits = await lockWaits(db);
    const messages = await messagesIn(db);
    // A message that lost its lease runs with nothing beside it, however long it takes. The guarantees say so.
    const runsAlone = messages.some(({ state, lostLeases }) => state === 'Processing' && lostLeases > 0);
    const isWaiting = !runsAlone && overdue(messages).some(({ name }) => name === BYSTANDER);
    if (isWaiting && waits.some(({ ms }) => ms > LONGEST_WAIT_MS))
      faults.add('another key waited for the lock');
    return working.answer;
  };
  await until(watch, (answer) => answer !== undefined, 6 * INVOCATION_MS);
  if (working.error) faults.add(`error: ${working.error}`);

  await play.finish();
  await expireLeases(db);
  await play.sweep();
  return [...faults, ...brokenPromises(await endingOf(play.scene))];
}

/** Gives a handler a second slot. The bystander asks for a retry, so it needs a claim, a transaction and a settle. */
function withBystander(operation: Operation): Operation {
  const { worker } = operation;
  if (!worker?.handler) return operation;
  const handle: Handler['handle'] = (context, names) => {
    if (names.includes(BYSTANDER)) throw new RetryAfter(3_600);
    return worker.handler?.handle?.(context, names);
  };
  return { ...operation, worker: { ...worker, handler: { ...worker.handler, parallelism: 2, handle } } };
}

async function requestsOf(stage: Stage, operation: Operation): Promise<number> {
  const play = await Play.begin(stage, [operation]);
  const actor = play.actors[0] as Actor;
  let requests = 1;
  while (await play.turn(actor, 1)) requests++;
  await play.finish();
  return requests;
}
