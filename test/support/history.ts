/** Writes a past for `traffic`, as maintain would have recorded it. It needs no messages. */
import type { Operations } from '../../shared/operations/port/port.ts';
import type { Entry } from '../../shared/operations/port/traffic.ts';
import type { LaneName } from '../../shared/operations/responses/index.ts';
import { type Counted, openBookmark } from '../../shared/operations/traffic/bookmark.ts';
import {
  atEveryStep,
  entry,
  laneColumns,
  RELEASE_STEP,
  startOf,
} from '../../shared/operations/traffic/entries.ts';

type Minute = Partial<Record<'processed' | 'failed' | 'waitMs' | 'runMs' | 'backlog' | 'retrying', number>>;

export interface History {
  readonly days: number;
  readonly lanes: readonly { readonly lane: LaneName; minute(minutesAgo: number): Minute }[];
  readonly releases?: readonly { readonly minutesAgo: number; readonly name: string }[];
  /** Maintain did not run then, and skipped that time afterwards. */
  readonly gap?: { readonly fromMinutesAgo: number; readonly toMinutesAgo: number };
}

/** Returns the time at which the history ends. */
export async function writeHistory(
  { traffic }: Operations,
  { days, lanes, releases = [], gap }: History,
): Promise<Date> {
  const { now } = await traffic.access();
  const at = (minutesAgo: number) => startOf(now, 60) - minutesAgo * 60_000;
  const minutes = Math.round(days * 1440);
  const entries: Entry[] = [];
  for (let ago = minutes; ago >= 0; ago--) {
    if (gap && ago <= gap.fromMinutesAgo && ago > gap.toMinutesAgo) continue;
    entries.push(entry({ kind: 'sample', at_ms: at(ago) }));
    for (const { lane, minute } of lanes) entries.push(...entryFor(lane, at(ago), minute(ago)));
  }
  const counted: Counted = {
    since: at(minutes),
    until: now + 1,
    behind: false,
    gaps: gap ? [{ since: at(gap.fromMinutesAgo), until: at(gap.toMinutesAgo), cause: 'skipped' }] : [],
  };
  const marks = releases.map(({ minutesAgo, name }) =>
    entry({ kind: 'release', step: RELEASE_STEP, at_ms: at(minutesAgo), name }),
  );
  const { save } = await openBookmark(traffic, now);
  await save({ outbox: counted, inbox: counted }, [...atEveryStep(entries, now), ...marks]);
  return new Date(now);
}

function entryFor(lane: LaneName, at_ms: number, minute: Minute): Entry[] {
  const { processed = 0, failed = 0, backlog = 0, retrying = 0, waitMs, runMs } = minute;
  if (processed + failed + backlog + retrying === 0) return [];
  const times = {
    ...(waitMs !== undefined && { waits: processed, wait_ms: processed * waitMs }),
    ...(runMs !== undefined && { runs: processed, run_ms: processed * runMs }),
  };
  return [entry({ ...laneColumns(lane), at_ms, processed, failed, backlog, retrying, ...times })];
}
