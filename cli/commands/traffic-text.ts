import {
  backlogLimit,
  type LaneName,
  type LaneTraffic,
  type TrafficPoint,
  type TrafficResponse,
} from '../../shared/operations/responses/index.ts';
import { amount, duration, millis, oneLine } from '../../shared/operations/wording/format.ts';
import { clearingText, timeToClear } from '../../shared/operations/wording/time-to-clear.ts';
import { change, earlier, isPartial, minuteOf, overTime } from '../../shared/operations/wording/traffic.ts';
import { laneText, table } from '../output.ts';

const BARS = '_▁▂▃▄▅▆▇█';
const CHART_WIDTH = 25;

export function title({ since, until, stepSeconds }: TrafficResponse): string {
  return `From ${minuteOf(since)} to ${minuteOf(until)}, in steps of ${duration(stepSeconds)}. A dash means not measured.`;
}

/** One line for each lane, with the change against the earlier period. */
export function lanesText(answer: TrafficResponse, before: TrafficResponse | undefined): string {
  const rows = answer.lanes.map((one) => ({ ...one, ...overTime(one.points) }));
  const changeOf = (figure: 'processed' | 'runMs', { lane, points }: LaneTraffic) =>
    before ? change(figure, { answer, points }, { answer: before, points: pointsIn(before, lane) }) : null;
  return measuredTable(rows, {
    LANE: ({ lane }) => nameOf(lane),
    THROUGHPUT: ({ points }) =>
      chart(points.map(({ at, processed }) => (isPartial(answer, at) ? null : processed))),
    PROCESSED: ({ processed }) => count(processed),
    [`VS ${earlier(answer).name.toUpperCase()}`]: (row) => changeOf('processed', row),
    FAILED: ({ failed }) => count(failed),
    'PEAK BACKLOG': ({ backlog }) => backlogText(backlog),
    WAIT: ({ waitMs }) => time(waitMs),
    HANDLER: ({ runMs }) => time(runMs),
    CHANGE: (row) => changeOf('runMs', row),
    'WILL BE DUE': ({ waiting }) => count(waiting),
    'FIRST DUE': ({ points }) => {
      const first = points.find(({ waiting }) => waiting);
      return first ? minuteOf(first.at) : null;
    },
  });
}

/** One line for each step of the answer's only lane. Of steps in a row that are alike and empty, it shows the first. */
export function stepsText(answer: TrafficResponse): string {
  const all = (answer.lanes[0]?.points ?? []).map((point) => ({ ...point, note: noteOf(answer, point) }));
  const rows = all.filter(({ at, ...figures }, step) => {
    const isEmpty = !Object.values(figures).some(Boolean);
    return !isEmpty || JSON.stringify({ ...all[step - 1], at }) !== JSON.stringify(all[step]);
  });
  return measuredTable(rows, {
    FROM: ({ at }) => minuteOf(at),
    PROCESSED: ({ processed }) => count(processed),
    RETRYING: ({ retrying }) => count(retrying),
    FAILED: ({ failed }) => count(failed),
    BACKLOG: ({ backlog }) => backlogText(backlog),
    WAIT: ({ waitMs }) => time(waitMs),
    HANDLER: ({ runMs }) => time(runMs),
    'WILL BE DUE': ({ waiting }) => count(waiting),
    NOTE: ({ note }) => note,
  });
}

function noteOf(answer: TrafficResponse, { at, processed }: TrafficPoint): string {
  const end = Date.parse(at) + answer.stepSeconds * 1000;
  const releases = answer.releases.filter((release) => release.at >= at && Date.parse(release.at) < end);
  const notes = releases.map(({ name }) => `release ${oneLine(name, 60)}`);
  if (processed !== null && isPartial(answer, at)) notes.push('partly counted');
  return notes.join(', ');
}

export function releaseLines({ releases }: TrafficResponse): string[] {
  return releases.map(({ at, name }) => `Release ${oneLine(name, 60)} at ${minuteOf(at)}`);
}

export function clearingLines(recent: TrafficResponse): string[] {
  return recent.lanes.flatMap(({ lane, points }) => {
    const clearing = timeToClear(recent, points);
    return clearing ? `${nameOf(lane)}: ${clearingText(clearing)}` : [];
  });
}

/** A lane that has stopped has no line in the table. */
export function silentLines(answer: TrafficResponse, before: TrafficResponse): string[] {
  if (answer.more) return [];
  const silent = before.lanes.filter(({ lane }) => pointsIn(answer, lane).length === 0);
  const names = oneLine(silent.map(({ lane }) => nameOf(lane)).join(', '), 500);
  return names ? [`Seen the ${earlier(answer).name}, but not in this period: ${names}`] : [];
}

/** Leaves out the columns that no row fills. */
function measuredTable<Row>(
  rows: readonly Row[],
  columns: Record<string, (row: Row) => string | null>,
): string {
  return table(rows, Object.fromEntries(Object.entries(columns).filter(([, cell]) => rows.some(cell))));
}

/** A bar for the mean of every few steps, or a space if none of them was measured. */
function chart(values: readonly (number | null)[]): string | null {
  const stepsPerBar = Math.ceil(values.length / CHART_WIDTH);
  const groups = Map.groupBy(values, (_, step) => Math.floor(step / stepsPerBar));
  const means = [...groups.values()].map(meanOf);
  const highest = Math.max(...means.map((mean) => mean ?? 0));
  if (highest === 0) return null;
  return means
    .map((mean) => (mean === null ? ' ' : BARS[Math.ceil((mean / highest) * (BARS.length - 1))]))
    .join('');
}

function meanOf(values: readonly (number | null)[]): number | null {
  const measured = values.filter((value) => value !== null);
  return measured.length > 0 ? measured.reduce((sum, value) => sum + value) / measured.length : null;
}

function pointsIn({ lanes }: TrafficResponse, lane: LaneName): readonly TrafficPoint[] {
  return lanes.find((one) => laneText(one.lane) === laneText(lane))?.points ?? [];
}

function nameOf(lane: LaneName): string {
  return oneLine(laneText(lane), 60);
}

function count(value: number | null): string | null {
  return value === null ? null : amount(value);
}

function backlogText(backlog: number | null): string | null {
  return backlog === null ? null : amount({ count: backlog, more: backlog >= backlogLimit });
}

function time(ms: number | null): string | null {
  return ms === null ? null : millis(ms);
}
