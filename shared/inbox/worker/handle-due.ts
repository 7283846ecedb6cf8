import { randomInt } from 'node:crypto';
import { LaneRunner } from './lane.ts';
import { NextTypes } from './next-types.ts';
import { type HandleOptions, withDefaults } from './options.ts';
import { Run } from './run.ts';
import type { Counts } from './tally.ts';

export type { HandleOptions };

/** What one run did. */
export interface HandlingReport extends Readonly<Counts> {
  /** The run ended before it had handled everything that was due. */
  readonly workLeft: boolean;
  /** Set if a handler threw `Throttled`, or a type had to wait for its `rate`. */
  readonly limited?: true;
  /** Why the database could not be used, if that ended the run. */
  readonly unavailable: string | undefined;
}

/**
 * Handles due messages until none is left or time runs out. Any number of runs may overlap.
 *
 * The types share their slots. When a slot is free and no claimed message waits for it, the next type claims, while the
 * other slots work on. The first type's `parallelism`, `telemetry` and `wake` serve the whole run. Rejects only when it
 * holds no lease.
 */
export async function handleDue<Payload, Tx>(
  ...types: readonly HandleOptions<Payload, Tx>[]
): Promise<HandlingReport> {
  const settings = types.map(withDefaults);
  const [first] = settings;
  if (first === undefined) throw new RangeError('handleDue needs at least one message type');
  const others = new NextTypes(first.telemetry, first.wake);
  const run = new Run(first.parallelism, first.telemetry, (next) => {
    for (const type of next) lanes.get(type)?.wake();
    others.add(next.filter((type) => !lanes.has(type)));
  });
  // A random start keeps a type that uses up every invocation from starving the types after it.
  settings.push(...settings.splice(0, randomInt(settings.length)));
  const lanes = new Map(settings.map((type) => [type.messageType, new LaneRunner(type, run)]));
  const turns = [...lanes.values()];

  while (run.open > 0 || turns.some((lane) => lane.hasWork() && lane.canClaim())) {
    const lane = turns.find((each) => each.wantsTurn() && each.canClaim());
    if (lane?.hasRoom()) {
      turns.push(...turns.splice(turns.indexOf(lane), 1));
      others.flush();
      await lane.claim();
    } else if (!(await run.nextChange())) others.flush();
  }
  others.flush();
  await Promise.all([others.sent(), ...turns.map((lane) => lane.close())]);
  if (run.unavailable === undefined) run.slots.warnIfReduced();
  if (run.thrown) throw run.thrown.error;
  return {
    ...run.tally.counts,
    workLeft: turns.some((lane) => lane.hasWork()),
    unavailable: run.unavailable,
    ...(run.limited && { limited: true }),
  };
}
