/** Plays one seed. The seed fixes every step, so a failure repeats. */
import { expect } from 'vitest';
import type { EngineDatabase } from '../../support/engine/test-engine.ts';
import { discard, discardSchedule, pause, purge, recover, replay, requeue, runNow } from './operators.ts';
import { add, request, staleRequest } from './producers.ts';
import { deploy } from './schedules.ts';
import { DAY_MS, QUARTER_MS } from './times.ts';
import { claim, finish, giveUp, SCHEDULES, takeTask, throttle } from './workers.ts';
import { LIMITS, SCHEDULED, type Tenants, TYPES, World } from './world.ts';

const STEPS = 300;

type Step = (world: World) => Promise<unknown>;

/** Each step, with how often it is drawn. */
const weights: [number, Step][] = [
  [22, (world) => request(world)],
  [1, staleRequest],
  [20, (world) => claim(world)],
  [16, async (world) => world.held.length > 0 && finish(world, takeTask(world))],
  [12, async (world) => world.held.length > 0 && giveUp(world, takeTask(world))],
  [9, passTime],
  [3, requeue],
  [4, replay],
  [3, discard],
  [1, discardSchedule],
  [2, runNow],
  [3, deploy],
  [2, purge],
  [1, pause],
  [5, recover],
];
const steps = weights.flatMap(([weight, step]) => Array<Step>(weight).fill(step));
const stepsWithTenants = [...steps, ...Array<Step>(8).fill(throttle)];

/** Time passes slowly until the clocks have changed. After that, days may pass. Often, the schedules are claimed at once. */
async function passTime(world: World): Promise<void> {
  const hasChanged = world.ledger.now > Date.parse(world.change.at) + 8 * QUARTER_MS;
  const ms = hasChanged && world.oneIn(3) ? (1 + world.below(2)) * DAY_MS : (1 + world.below(3)) * QUARTER_MS;
  await world.advance(ms);
  world.note(`time: ${new Date(world.ledger.now).toISOString()}`);
  if (world.oneIn(3)) return;
  await claim(world, SCHEDULES);
  const schedule = world.held.find(({ messageType }) => messageType === SCHEDULES);
  if (schedule && world.oneIn(2)) await finish(world, takeTask(world, schedule));
}

async function committed(
  world: World,
  work: (tx: Parameters<typeof add>[1]) => Promise<unknown>,
): Promise<void> {
  const { tx, commit, rollback } = await world.db.begin(LIMITS);
  await work(tx).then(commit).finally(rollback);
}

async function expectAgreement(world: World): Promise<void> {
  await committed(world, (tx) => world.expectStatuses(tx));
  const job = world.pick(world.ledger.jobs.filter(({ messageType }) => messageType !== SCHEDULES).slice(-8));
  if (job && world.oneIn(3)) await world.expectShown(job);
}

/** Lets two days pass, and works until nothing is due. Each schedule that is left must run again, and no other. */
async function drain(world: World): Promise<void> {
  await recover(world);
  for (const wait of [DAY_MS, DAY_MS]) {
    await world.advance(wait);
    do {
      while (world.held.length > 0) await finish(world, takeTask(world), true);
      for (const type of [SCHEDULES, ...TYPES]) await claim(world, type);
    } while (world.held.length > 0);
    await expectAgreement(world);
  }
  const { ledger, db } = world;
  expect(await db.count('inbox'), 'rows').toBe(ledger.jobs.length);
  const keys = world.keys([SCHEDULES, ...TYPES]).filter((key) => ledger.lineOf(key).length > 0);
  expect(await db.count('keys'), 'keys').toBe(keys.length);
}

/** Returns what has happened. If the database and the ledger disagree, it throws, and names the last events. */
export function playHistory(db: EngineDatabase, seed: number, tenants: Tenants): Promise<string[]> {
  return World.play(db, seed, tenants, async (world) => {
    for (const key of world.keys([SCHEDULED])) await committed(world, (tx) => add(world, tx, key));
    for (let step = 0; step < STEPS; step++) {
      await world.pick(tenants === 'none' ? steps : stepsWithTenants)(world);
      await expectAgreement(world);
    }
    await drain(world);
  });
}
