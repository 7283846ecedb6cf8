import * as fc from 'fast-check';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { looksLikeOutage } from './bounds.ts';
import { Clock } from './clock.ts';
import { Deployment } from './deployment.ts';
import { discard } from './operator.ts';
import { attempts } from './oracles/attempts.ts';
import { consumer } from './oracles/consumer.ts';
import { instances, type Scaling } from './oracles/instances.ts';
import { jobs } from './oracles/jobs.ts';
import { limits } from './oracles/limits.ts';
import { replays } from './oracles/replays.ts';
import { conservation, fencedHandlers, fencedSends, order } from './oracles/safety.ts';
import { caps, holds, rests, rounds } from './oracles/tenants.ts';
import { progress, unfinished } from './oracles/time.ts';
import { wakes } from './oracles/wakes.ts';
import { anySettings, defaultSettings, handlerOf, type Settings } from './settings.ts';
import { anySteps, fewSteps, STEPS, type Step } from './steps.ts';
import { type Violation, World } from './world.ts';

/** All that decides a run. It is plain data, so a history can keep it. */
export interface Scenario {
  /** Decides the time that each call takes, and every other chance. */
  readonly chance: number;
  readonly settings: Partial<Settings>;
  readonly steps: readonly Step[];
}

const chance = fc.noShrink(fc.nat(999_999));

/** Only wakes keep such a deployment going, and each of them finds a new instance. */
const quietSettings = anySettings.map(
  (settings): Partial<Settings> => ({ ...settings, platform: 'lambda', sweepSeconds: 3600, idleSeconds: 10 }),
);

export const anyScenario: fc.Arbitrary<Scenario> = fc.oneof(
  { weight: 3, arbitrary: fc.record({ steps: anySteps, settings: anySettings, chance }) },
  { weight: 1, arbitrary: fc.record({ steps: fewSteps, settings: quietSettings, chance }) },
);

export interface Result {
  readonly violations: readonly Violation[];
  readonly history: readonly string[];
  readonly scaling: Readonly<Scaling>;
}

const TICK_MS = 2_000;
/** No scenario needs this long, so a run that reaches it would never end. */
const HORIZON_MS = 72 * 3_600_000;
/** The last invocation, the wake that it sends and the run that this wake starts. */
const SETTLING_MS = 60_000;
const IDLE_MS = 180_000;

// A host logs a failed run without the function's telemetry.
process.env['POWERTOOLS_LOG_LEVEL'] ??= 'SILENT';

/** Runs a scenario to its end, or to the first violation. The same scenario always gives the same result. */
export async function simulate(scenario: Scenario): Promise<Result> {
  using clock = new Clock(scenario.chance);
  const world = new World(clock, { ...defaultSettings, ...scenario.settings });
  world.on('stored', ({ method }) => {
    if (method !== 'inbox.ingest') return;
    for (const row of world.inbox.rows) {
      const message = world.message(row.row.externalMessageId);
      if (message.received) continue;
      message.received = row;
      world.emit('added', handlerOf(message.type), message);
    }
  });
  world.on('leased', (message) => message.claims++);
  const atTheEnd = [conservation(world), replays(world)];
  for (const oracle of [fencedSends, fencedHandlers, order, attempts, limits, consumer, wakes, jobs])
    oracle(world);
  for (const oracle of [holds, caps, rounds, rests]) oracle(world);
  for (const box of ['outbox', 'inbox'] as const) progress(world, box);
  const scaling = instances(world);
  using deployment = new Deployment(world);

  let ended = false;
  const playing = play(scenario.steps, world, deployment)
    .then(() => {
      for (const check of atTheEnd) check();
    })
    .finally(() => {
      ended = true;
    });
  void watch(world, deployment);
  await clock.run(() => ended || world.violations.length > 0);
  if (ended) await playing;
  const result = { violations: [...world.violations], history: [...world.history], scaling: { ...scaling } };

  deployment.close();
  const closedAt = clock.now;
  await clock.run(() => clock.now > closedAt + 1_000_000);
  await closeConnections();
  return result;
}

async function watch(world: World, deployment: Deployment): Promise<void> {
  while (!deployment.closed) {
    world.emit('tick');
    if (world.clock.now > HORIZON_MS) world.violate('ends', 'The messages never came to rest');
    await world.clock.sleep(TICK_MS);
  }
}

/** The steps, then an operator who clears up what only an operator can, then silence. */
async function play(steps: readonly Step[], world: World, deployment: Deployment): Promise<void> {
  const { clock } = world;
  const running: unknown[] = [];
  for (const { step, afterMs, ...fields } of steps) {
    await clock.sleep(afterMs);
    if (deployment.closed) return;
    world.log(`STEP ${step} ${JSON.stringify(fields)}`);
    running.push(STEPS[step].run(fields as never, world, deployment));
  }
  await Promise.all(running);
  const busy = () => clock.now < world.faultsEnd || unfinished(world, looksLikeOutage);
  while (!deployment.closed && (clock.now < world.faultsEnd || unfinished(world))) {
    // At a fixed interval, the operator could meet a polling host's lease every time.
    await clock.sleep(clock.between(4, 6) * TICK_MS);
    if (!busy()) discard(world, deployment, looksLikeOutage);
  }
  world.disarmTraps();
  await clock.sleep(SETTLING_MS);
  world.on('woke', (queue) => {
    if (clock.now > world.discardedDueAt)
      world.violate('wakes stop', `The ${queue} function was woken with nothing to do`);
  });
  await clock.sleep(IDLE_MS);
}
