/** What the rows of a trace have recorded of their attempts. */
import * as v from 'valibot';
import type { Operations } from '../../port/port.ts';
import type { AttemptTimes } from '../../port/traffic.ts';
import type { TracedMessage } from '../../responses/index.ts';
import type { Found } from './finder.ts';

type Failing = Pick<TracedMessage, 'failingSince' | 'alsoWaited'>;
type Times = Failing & Pick<TracedMessage, 'dueAt' | 'startedAt' | 'replayed' | 'heldUntil'>;

const entry = v.object({
  at: v.pipe(v.string(), v.isoTimestamp()),
  notYet: v.optional(v.boolean()),
  throttles: v.optional(v.number()),
  holdSeconds: v.optional(v.number()),
});
type Entry = v.InferOutput<typeof entry>;
/** Newest first. */
const entries = v.fallback(v.pipe(v.string(), v.parseJson(), v.array(entry)), []);

export async function attemptTimes(store: Operations, all: readonly Found[]): Promise<Map<Found, Times>> {
  const times = new Map<Found, Times>();
  const stored = all.filter(({ archived }) => !archived);
  for (const [box, ofBox] of Map.groupBy(stored, ({ message }) => message.lane.box)) {
    const ids = ofBox.map(({ message }) => message.id);
    const rows = await store.traffic.times(box, ids);
    for (const found of ofBox) {
      const row = rows.find(({ id }) => id === found.message.id);
      if (row) times.set(found, timesIn(row));
    }
  }
  return times;
}

function timesIn({ dueAt, startedAt, replayed, history }: AttemptTimes): Times {
  const attempts = v.parse(entries, history);
  return {
    ...(dueAt && { dueAt }),
    ...(startedAt && { startedAt }),
    ...(replayed && { replayed }),
    ...failingIn(attempts),
    ...holdIn(attempts),
  };
}

function holdIn([newest]: readonly Entry[]): Pick<Times, 'heldUntil'> {
  if (!newest?.holdSeconds) return {};
  return { heldUntil: new Date(Date.parse(newest.at) + newest.holdSeconds * 1000).toISOString() };
}

function failingIn(attempts: readonly Entry[]): Failing {
  const firstFailure = attempts.findLast((attempt) => !isWait(attempt));
  if (!firstFailure) return {};
  const later = attempts.slice(0, attempts.indexOf(firstFailure));
  return { failingSince: firstFailure.at, ...(later.some(isWait) && { alsoWaited: true }) };
}

/** `NotYet` and `Throttled` are listed among the attempts, but are no failures. */
function isWait({ notYet, throttles }: Entry): boolean {
  return Boolean(notYet || throttles);
}
