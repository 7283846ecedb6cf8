import type { Box, LaneName, TrafficResponse } from '../../../../shared/operations/responses/index.ts';
import {
  clearingText,
  TREND_SECONDS,
  timeToClear,
} from '../../../../shared/operations/wording/time-to-clear.ts';
import {
  acrossLanes,
  earlier,
  type Series,
  trafficNotes,
} from '../../../../shared/operations/wording/traffic.ts';
import type { Request } from '../../../target.ts';
import { type Answer, useAsk } from '../api.ts';
import { stepsOf } from '../chart/axes.ts';
import { withLocalTimes } from '../local-time.ts';
import { laneIn, type Params } from '../route.ts';

/** Maintain usually records once a minute. */
const POLL_MS = 60_000;
/** A longer period would overlap the week before it. */
const COMPARED_MS = 7.5 * 86_400_000;

/** A period's traffic, and that of a day or a week earlier once it has arrived. */
export interface History {
  readonly current: TrafficResponse;
  readonly before: TrafficResponse | undefined;
}

/** The same for one box or one lane. */
export interface Trend {
  readonly of: Scope;
  readonly current: Series;
  readonly before: Series | undefined;
}

export type Scope = Params & { readonly box: Box };

export function useHistory(fields: Omit<Request<'traffic'>, 'command'>, isDown = false): Answer<History> {
  const { data: current, ...failure } = useAsk(
    { command: 'traffic', ...fields },
    { everyMs: POLL_MS, isDown },
  );
  const past = current && isComparable(current) ? earlier(current) : null;
  const { data } = useAsk(past && { command: 'traffic', ...fields, since: past.since, until: past.until }, {
    ageless: true,
  });
  if (!current) return failure;
  const before = data?.stepSeconds === current.stepSeconds ? data : undefined;
  return { ...failure, data: { current, before } };
}

function isComparable({ since, until, recorded }: TrafficResponse): boolean {
  return recorded !== null && Date.parse(until) - Date.parse(since) < COMPARED_MS;
}

export function isIn(lane: LaneName, { box, destination, messageType, consumer }: Scope): boolean {
  if (lane.box !== box) return false;
  if (lane.box === 'outbox') return destination === undefined || lane.destination === destination;
  return messageType === undefined || (lane.messageType === messageType && lane.consumer === consumer);
}

/** The lanes of both periods. One that has stopped is only in the earlier period. */
export function lanesIn({ current, before }: History): LaneName[] {
  const seen = [...current.lanes, ...(before?.lanes ?? [])];
  return [...new Map(seen.map(({ lane }) => [JSON.stringify(lane), lane])).values()];
}

export function trendOf({ current, before }: History, of: Scope): Trend {
  return { of, current: seriesOf(current, of), before: before && seriesOf(before, of) };
}

function seriesOf(answer: TrafficResponse, scope: Scope): Series {
  const lanes = answer.lanes.filter(({ lane }) => isIn(lane, scope));
  // An answer leaves out a lane that has stopped.
  const quiet = answer.recorded?.quiet?.[scope.box];
  if (lanes.length === 0 && quiet) return { answer, points: quiet };
  const points = stepsOf(answer).map((ms, step) => ({
    ...acrossLanes(lanes.flatMap((lane) => lane.points[step] ?? [])),
    at: new Date(ms).toISOString(),
  }));
  return { answer, points };
}

export interface Forecast {
  readonly lane: LaneName;
  readonly text: string;
}

/** The lanes whose backlog is clearing. Null asks nothing. */
export function useForecasts(scope: Params | null, isDown = false): Forecast[] {
  const request: Request<'traffic'> | null = scope && {
    command: 'traffic',
    ...laneIn(scope),
    since: TREND_SECONDS,
  };
  const { data } = useAsk(request, { everyMs: POLL_MS, isDown });
  if (!data) return [];
  return data.lanes.flatMap(({ lane, points }) => {
    const clearing = timeToClear(data, points);
    return clearing ? { lane, text: clearingText(clearing) } : [];
  });
}

/** What the answer leaves out, with local times as in the charts. */
export function notesOf(answer: TrafficResponse): string {
  return withLocalTimes(trafficNotes(answer).join(' '));
}
