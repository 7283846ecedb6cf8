import type { Operations } from '../port/port.ts';
import { type EntryFilter, isoOf } from '../port/traffic.ts';
import { demand, namedBox, type RequestOf } from '../requests/requests.ts';
import type { LaneName, LaneTraffic, TrafficResponse } from '../responses/index.ts';
import { isReadable, whyUnrecorded } from './access.ts';
import { startOf } from './entries.ts';
import { MAX_POINTS, NO_HISTORY, pointsOf, readHistory } from './history.ts';
import { stepsOf } from './period.ts';
import { readUpcoming } from './upcoming.ts';

/** Each lane's figures over time. The past comes from maintain's sums, and the future from the waiting messages. */
export async function traffic(store: Operations, request: RequestOf<'traffic'>): Promise<TrafficResponse> {
  const filter = filterOf(request);
  const access = await store.traffic.access();
  const { now } = access;
  const steps = stepsOf(request, now);
  const history = isReadable(access) ? await readHistory(store.traffic, steps, filter, now) : NO_HISTORY;
  const upcoming = steps.looksAhead ? await readUpcoming(store, steps, filter, now) : undefined;

  function trafficOf(key: string): LaneTraffic {
    const lane: LaneName = JSON.parse(key);
    // If the read stopped early, a lane without entries may only be unread.
    const known = history.more && !history.lanes.has(key) ? NO_HISTORY : history;
    const past = pointsOf(known, lane.box, known.lanes.get(key) ?? [], steps);
    const points = past.map((point) => ({ ...point, waiting: waitingAt(key, Date.parse(point.at)) }));
    return { lane, points };
  }

  function waitingAt(key: string, start: number): number | null {
    if (!upcoming || start < startOf(now, steps.step)) return null;
    return upcoming.lanes.get(key)?.get(start) ?? (upcoming.unfinished.has(key) ? null : 0);
  }

  const found = [...new Set([...history.lanes.keys(), ...(upcoming?.lanes.keys() ?? [])])];
  const shown = found.slice(0, Math.floor(MAX_POINTS / steps.starts.length));
  const more =
    steps.isCut || history.more || shown.length < found.length || Boolean(upcoming?.unfinished.size);
  const quiet = {
    outbox: pointsOf(history, 'outbox', [], steps),
    inbox: pointsOf(history, 'inbox', [], steps),
  };
  const warnings = whyUnrecorded(access);
  return {
    since: isoOf(steps.since),
    until: isoOf(steps.until),
    stepSeconds: steps.step,
    lanes: shown.map(trafficOf),
    releases: history.releases,
    more,
    ...(warnings.length > 0 && { warnings }),
    now: isoOf(now),
    recorded: history.recorded && { ...history.recorded, ...(!more && { quiet }) },
  };
}

function filterOf(request: RequestOf<'traffic'>): EntryFilter {
  const { box, destination, messageType, consumer } = request;
  const name = destination ?? messageType;
  const kind = (box ?? name ?? consumer) === undefined ? null : namedBox(request);
  demand(kind !== 'outbox' || !messageType, "The outbox's traffic is counted by destination, not by type.");
  return { kind, consumer: consumer ?? null, name: name ?? null };
}
