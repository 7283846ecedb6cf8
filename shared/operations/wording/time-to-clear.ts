/** When a backlog will be gone. It runs in the browser too: import nothing from Node. */
import { backlogLimit, type Clearing, type TrafficPoint, type TrafficResponse } from '../responses/index.ts';
import { amount, duration } from './format.ts';
import { overTime } from './traffic.ts';

/** The `since` of the request whose answer `timeToClear` reads. */
export const TREND_SECONDS = 1800;
const FALLS = 3;
/**
 * The share of a fall that processed messages must account for. It is below 1, because the last seconds before a sample
 * are counted only by the next cycle.
 */
const EXPLAINED = { ofEach: 0.6, ofAll: 0.85 };

type Sample = TrafficPoint & { readonly backlog: number };

/**
 * Null unless the backlog fell in each of the last three samples, and processed messages explain that. A backlog also
 * falls when its messages fail or are discarded, which promises nothing.
 */
export function timeToClear(
  { now, stepSeconds }: Pick<TrafficResponse, 'now' | 'stepSeconds'>,
  points: readonly TrafficPoint[],
): Clearing | null {
  const samples = points.filter((point): point is Sample => point.backlog !== null);
  const first = samples.at(-1 - FALLS);
  const last = samples.at(-1);
  if (!first || !last || first.backlog >= backlogLimit || last.backlog === 0) return null;

  let previous = first;
  for (const sample of samples.slice(-FALLS)) {
    if (explainedShare(points, previous, sample) < EXPLAINED.ofEach) return null;
    previous = sample;
  }
  if (explainedShare(points, first, last) < EXPLAINED.ofAll) return null;

  const seconds = secondsBetween(first.at, last.at);
  const isStale = secondsBetween(last.at, now) > stepSeconds + (2 * seconds) / FALLS;
  if (isStale) return null;
  const perSecond = (first.backlog - last.backlog) / seconds;
  return { backlog: last.backlog, fallPerMinute: perSecond * 60, seconds: last.backlog / perSecond };
}

/** The processed messages between two samples, as a share of the fall. 0 if there was no fall. */
function explainedShare(points: readonly TrafficPoint[], from: Sample, to: Sample): number {
  const fall = from.backlog - to.backlog;
  const { processed } = overTime(points.filter(({ at }) => at >= from.at && at <= to.at));
  return fall > 0 ? (processed ?? 0) / fall : 0;
}

function secondsBetween(from: string, to: string): number {
  return (Date.parse(to) - Date.parse(from)) / 1000;
}

/** `12,590 to go, 150 fewer a minute. Clear in about 84 min.` */
export function clearingText({ backlog, fallPerMinute, seconds }: Clearing): string {
  const pace = amount(Number(fallPerMinute.toPrecision(2)));
  return `${amount(backlog)} to go, ${pace} fewer a minute. Clear in about ${duration(Math.ceil(seconds))}.`;
}
