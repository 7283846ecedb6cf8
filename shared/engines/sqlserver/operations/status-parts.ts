import type { Queue } from '../../../operations/port/figures.ts';
import { blockedSearch } from '../../../operations/reading/status.ts';
import { digestHex } from '../digest.ts';
import { by, type FilteredIndex, rowsIn } from '../hints.ts';
import { tenantDigest } from '../inbox/tenants/ring.ts';
import { binary, type Names } from '../names.ts';
import { iso, now, nowMs, paused } from '../sql.ts';
import { age, flag, scanLimit } from './shared.ts';

/** Fills `@lanes` with the inbox's lanes in the JSON array `@p1`. */
export const givenTypes = `
DECLARE @lanes TABLE ([LaneDigest] BINARY(32) NOT NULL PRIMARY KEY, [Consumer] NVARCHAR(200) NOT NULL, [MessageType] NVARCHAR(200) NOT NULL);
INSERT INTO @lanes SELECT CONVERT(BINARY(32), g.[digest], 2), g.[consumer], g.[messageType]
FROM OPENJSON(@p1) WITH ([digest] CHAR(64), [consumer] NVARCHAR(200), [messageType] NVARCHAR(200)) AS g;`;

/** The columns that name the lane `l`. */
export const typeColumns = 'l.[Consumer] AS [consumer], l.[MessageType] AS [message_type]';

/** The entries `i` of the lane `l` in one index. `next` compares their due time with now. */
export function ofLane(names: Names, index: FilteredIndex, next?: '<=' | '>'): string {
  const timed = next ? ` AND i.[NextAttemptAtUtc] ${next} ${now}` : '';
  return `${rowsIn(names, index, 'i', by)} AND i.[LaneDigest] = l.[LaneDigest]${timed}`;
}

/** Its Failed rows. That index is on the texts, and the digest tells apart types that differ only in case. */
export function failedOfLane(names: Names): string {
  return `${ofLane(names, 'inbox_index_failed')} AND i.[Consumer] = ${binary('l.[Consumer]')} AND i.[MessageType] = ${binary('l.[MessageType]')}`;
}

/** Fills `@queues` from `@p1`, which `queueValues` makes. */
export const givenQueues = `
DECLARE @queues TABLE ([LaneDigest] BINARY(32) NOT NULL, [TenantDigest] BINARY(32) NOT NULL, [Consumer] NVARCHAR(200) NOT NULL,
  [MessageType] NVARCHAR(200) NOT NULL, [Tenant] NVARCHAR(200) NULL);
INSERT INTO @queues SELECT CONVERT(BINARY(32), j.[lane], 2), CONVERT(BINARY(32), j.[digest], 2), j.[consumer], j.[messageType], j.[tenant]
FROM OPENJSON(@p1) WITH ([lane] CHAR(64), [digest] CHAR(64), [consumer] NVARCHAR(200), [messageType] NVARCHAR(200), [tenant] NVARCHAR(200)) AS j;`;

export function queueValues(queues: readonly Queue[]): unknown[] {
  const given = queues.map((queue) => ({
    ...queue,
    lane: digestHex(queue.consumer, queue.messageType),
    digest: tenantDigest(queue.tenant),
  }));
  return [JSON.stringify(given)];
}

/** The entries `i` of the queue `g` in an index by tenant. */
export function ofQueue(names: Names, index: 'inbox_index_turns' | 'keys_index_turns'): string {
  return `${rowsIn(names, index, 'i')} AND i.[LaneDigest] = g.[LaneDigest] AND i.[TenantDigest] = g.[TenantDigest]`;
}

/** The breaker, the pause and the owners of `lane_row`. */
export const laneState = `lane_row.[Failures] AS [failures], lane_row.[LastError] AS [last_error],
  ${iso('lane_row.[UnavailableSinceUtc]')} AS [unavailable_since], ${iso('lane_row.[UnavailableUntilUtc]')} AS [unavailable_until],
  ${flag(paused('lane_row'))} AS [paused], lane_row.[PausedBy] AS [paused_by], lane_row.[PausedReason] AS [paused_reason],
  ${iso('lane_row.[PausedAtUtc]')} AS [paused_at], ${iso('lane_row.[PausedUntilUtc]')} AS [paused_until],
  ${age('lane_row.[PausedAtUtc]')} AS [paused_seconds], lane_row.[Owners] AS [owners], ${nowMs} AS [now_ms]`;

/** A loose index scan into `@lanes`, one probe per lane, for at most `@p1` lanes. `probe` sets `@next` to the lane after `@place`. */
export function looseScan(first: string, probe: string, lane: string): string {
  return `SELECT @place = ${first}, @found = 0;
WHILE @found < @p1
BEGIN
  SELECT @next = NULL, @since = NULL;
  ${probe}
  IF @next IS NULL BREAK;
  INSERT INTO @lanes VALUES (${lane}, 0, @since);
  SELECT @place = @next, @found = @found + 1;
END;`;
}

/** `failed_rows.[Blocked]`, or the result of a longer search if the scan of Failed rows stopped early. */
export function blockedKeys(search: string): string {
  return `CASE WHEN failed_rows.[Failed] < ${scanLimit} THEN failed_rows.[Blocked] ELSE (
    SELECT COUNT(*) FROM (SELECT TOP (${blockedSearch}) ${search}) AS s WHERE s.[BlocksKey] = 1) END`;
}
