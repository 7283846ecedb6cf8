/** Whether the relay and maintain keep to their sweeps' intervals, judging by what they record. */
import { defaults } from '../../core/defaults.ts';
import { type Found, warning } from '../port/findings.ts';
import type { Deployment, Operations } from '../port/port.ts';
import type { Row } from '../port/rows.ts';
import { LATE_SECONDS } from '../wording/diagnosis.ts';
import { duration, oneLine } from '../wording/format.ts';

export const NO_RELAY = 'No relay has ever reported a successful cycle on this database.';

/**
 * Maintain records its cycles among the outbox's lanes, under a name that no destination can have. The logins of earlier
 * releases may write that table, but not the table of workers. No release lists the row, because it is never served,
 * paused or unavailable.
 */
export const MAINTAIN_ROW = '(maintain)';

/** A maintain that is silent for this long beyond its limit was probably removed. */
const RETIRED_DAYS = 7;

/** The row's name ends with the seconds between cycles, if maintain knows them. */
export function maintainRow(sweepSeconds: number | undefined): string {
  return sweepSeconds === undefined ? MAINTAIN_ROW : `${MAINTAIN_ROW} ${Math.ceil(sweepSeconds)}`;
}

/** Reads back the seconds that `maintainRow` put into the name, as in `(maintain) 60`. */
function maintainInterval(schedules: Row | undefined): number | undefined {
  const name = schedules?.textOrNull('maintain') ?? MAINTAIN_ROW;
  const seconds = Number(name.slice(MAINTAIN_ROW.length));
  return seconds || undefined;
}

export interface Relays {
  /** The rows of `Operations.workerAges`, most recent first. */
  readonly cycles: readonly Row[];
  /** How long a healthy relay may be silent: two of its sweeps, and at least two minutes. */
  readonly staleSeconds: number;
  readonly running: boolean;
}

export async function relaysOf(store: Operations): Promise<Relays> {
  const cycles = await store.workerAges('outbox-relay');
  const age = cycles[0]?.number('age');
  if (age === undefined) return { cycles, staleSeconds: defaults.healthStaleSeconds, running: false };
  const [schedules] = await store.schedules();
  const staleSeconds = Math.max(defaults.healthStaleSeconds, twoRelaySweeps(schedules, age));
  return { cycles, staleSeconds, running: age <= staleSeconds };
}

/** The seconds that two of the relay's sweeps take, or 0 if that is unknown. No row stores the relay's interval itself. */
function twoRelaySweeps(schedules: Row | undefined, secondsSinceCycle: number): number {
  const served = servedPeriod(schedules, secondsSinceCycle);
  if (served > 0) return served;
  // A relay without destinations marks none as served. Under `sleep`, it has the same interval as maintain.
  return 2 * (maintainInterval(schedules) ?? 0);
}

/**
 * The seconds for which the relay's last cycle marked its destinations as served, which is two sweeps. 0 if it marked none.
 *
 *     last cycle                  now                   the mark expires
 *         |── secondsSinceCycle ──|──── secondsLeft ────|
 */
function servedPeriod(schedules: Row | undefined, secondsSinceCycle: number): number {
  const secondsLeft = schedules?.numberOrNull('served_seconds') ?? null;
  if (secondsLeft === null) return 0;
  // The cycle and the mark are not rewritten every time, so the sum is some seconds off.
  const minutes = Math.round((secondsSinceCycle + secondsLeft) / 60);
  return minutes * 60;
}

const WHY_STOPPED =
  "Look for errors in its logs. If it is not being invoked, check its sweep and its reserved concurrency. If its writes fail, check the database's free storage, which the doctor cannot see.";

/** The doctor's findings about relays. */
export function ofRelays({ cycles, staleSeconds }: Relays): readonly Found[] {
  if (cycles.length === 0) {
    return [warning(NO_RELAY, 'Check that the relay is deployed, and look at its logs.')];
  }
  return cycles
    .filter((row) => row.number('age') > Math.max(LATE_SECONDS, staleSeconds))
    .map((row) =>
      warning(
        `The last successful cycle of ${row.text('worker')} was ${duration(row.number('age'))} ago.`,
        `${WHY_STOPPED} If you removed the relay, the warning clears after 30 days.`,
      ),
    );
}

/**
 * The doctor's findings about maintain. It is no fault if no cycle is recorded: maintain is optional, and earlier
 * releases record none.
 */
export async function ofMaintain(store: Operations, { unrecorded }: Deployment): Promise<readonly Found[]> {
  const [row] = await store.schedules();
  if (!row?.textOrNull('maintain')) {
    return [{ severity: 'ok', what: 'Maintain has recorded no cycle, so it was not checked.', todo: '' }];
  }
  const [age, interval] = [row.number('age'), maintainInterval(row)];
  // Also allow for the measured time between the last two cycles. A maintain that shares the relay's environment
  // variables records the relay's interval, although it may run far less often.
  const pace = row.numberOrNull('pace_seconds');
  const limit = Math.max(LATE_SECONDS, 2 * (interval ?? 0), 2 * (pace ?? 0));
  if (age <= limit) return [];
  const refusal = unrecorded && unrecorded.secondsAgo < age ? unrecorded.reason : null;
  const failure = row.textOrNull('last_error');
  const what = [
    `Maintain has not finished a cycle for ${duration(age)}, since ${row.text('since')}. Old rows may not be deleted, and alarms may lack data.`,
    refusal && `The database refused its last write: ${oneLine(refusal, 500)}`,
    failure && `Its last recorded cycle failed in ${oneLine(failure, 1000)}`,
  ]
    .filter(Boolean)
    .join(' ');
  const todo = refusal || failure ? 'Fix the cause above. The next cycle tries again.' : WHY_STOPPED;
  if (interval === undefined) {
    const unknown =
      'This is only a note, because RELAYBOX_SWEEP_SECONDS does not say how often maintain runs.';
    return [{ severity: 'ok', what, todo: `${todo} ${unknown}` }];
  }
  if (pace === null && !refusal && !failure)
    return [
      { severity: 'ok', what, todo: `${todo} This is only a note, because maintain has run only once.` },
    ];
  if (age > limit + RETIRED_DAYS * 86_400) return [{ severity: 'ok', what, todo }];
  const retired = `If you removed maintain, or went back to an earlier release, this becomes a note after ${RETIRED_DAYS} days.`;
  return [warning(what, refusal || failure ? todo : `${todo} ${retired}`)];
}
