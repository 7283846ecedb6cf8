/** The statements about all of a function's types at once. Each loops on the server, so every lane gets a plain seek. */
import type { SurveyStatements } from '../../../inbox/store/survey.ts';
import { digestFrom, digestHex } from '../digest.ts';
import { retried } from '../driver/connection-errors.ts';
import type { Database } from '../driver/database.ts';
import { dirty, type FilteredIndex, looking, rowsIn, seek } from '../hints.ts';
import { ownerValues, recordOwner } from '../lane-owners.ts';
import type { Names } from '../names.ts';
import { ascending, atOneTime, free, insertMissing, now } from '../sql.ts';
import { laneIsActive, nextDueSql, noteAgain, policyChanged, probeIsDue } from './lanes.ts';

/** `SurveyStatements` on SQL Server. */
export function surveyStatements(database: Database, names: Names): SurveyStatements {
  const laneOf = (consumer: string, type: string) => ({ lane: digestHex(consumer, type), type });
  return {
    async noteClaims(consumer, types) {
      const lanes = types.map(({ messageType, onFailedKey, rate }) => ({
        ...laneOf(consumer, messageType),
        blocks: onFailedKey === 'block',
        rated: rate !== undefined,
      }));
      const owner = types[0]?.owner;
      const values = [JSON.stringify(lanes), consumer, ...ownerValues(owner)];
      const { rows } = await retried(() => database.query(recordClaims(names), values));
      return rows;
    },
    async survey(consumer, messageTypes) {
      const lanes = messageTypes.map((type) => laneOf(consumer, type));
      return (await database.query(surveyLanes(names), [JSON.stringify(lanes)])).rows;
    },
  };
}

/** Runs `body` for each lane in the JSON array `@p1`, with `@lane`, `@type`, `@blocks` and `@rated`. */
function eachLane(body: string): string {
  const read = `
  SELECT @type = w.[MessageType], @blocks = w.[Blocks], @rated = w.[Rated] FROM @lanes AS w WHERE w.[LaneDigest] = @lane;`;
  return `
DECLARE @type NVARCHAR(200), @blocks BIT, @rated BIT;
DECLARE @lanes TABLE ([LaneDigest] BINARY(32) NOT NULL INDEX [ByLane] CLUSTERED, [MessageType] NVARCHAR(200) NOT NULL, [Blocks] BIT NULL, [Rated] BIT NULL);
INSERT INTO @lanes ([LaneDigest], [MessageType], [Blocks], [Rated])
SELECT ${digestFrom('g.[lane]')}, g.[type], g.[blocks], g.[rated]
FROM OPENJSON(@p1) WITH ([lane] CHAR(64), [type] NVARCHAR(200), [blocks] BIT, [rated] BIT) AS g;${ascending('@lanes', 'LaneDigest', '@lane', `${read}${body}`)}`;
}

/** Each statement commits by itself, so no lane stays locked while the next one is awaited. */
function recordClaims(names: Names): string {
  const otherPolicy = `SELECT 1 FROM ${rowsIn(names, 'inbox_index_failed', 'i', seek, dirty)} AND i.[LaneDigest] = @lane AND i.[Consumer] = @p2 AND i.[MessageType] = @type
    AND i.[PartitionKey] IS NOT NULL AND ISNULL(i.[BlocksKey], 0) <> @blocks`;
  const note = `${insertMissing(names.inboxLanes, { LaneDigest: '@lane', Consumer: '@p2', MessageType: '@type' })}
${noteAgain(names, '@lane', '@blocks', '@rated')}${recordOwner(names.inboxLanes, 'l.[LaneDigest] = @lane', 3)}
  SET @other = 0;
  SELECT @log = l.[StartLog], @owners = l.[Owners], @changed = CASE WHEN l.${policyChanged} THEN 1 ELSE 0 END FROM ${names.inboxLanes} AS l WHERE l.[LaneDigest] = @lane;
  IF @changed = 1 SET @other = CASE WHEN EXISTS (${otherPolicy}) THEN 1 ELSE 0 END;
  INSERT INTO @noted ([MessageType], [StartLog], [Owners], [OtherPolicy]) VALUES (@type, @log, @owners, @other);`;
  return `
DECLARE @log NVARCHAR(MAX), @owners NVARCHAR(MAX), @changed BIT, @other BIT;
DECLARE @noted TABLE ([MessageType] NVARCHAR(200) NOT NULL, [StartLog] NVARCHAR(MAX) NULL, [Owners] NVARCHAR(MAX) NULL, [OtherPolicy] BIT NOT NULL);${eachLane(note)}
SELECT n.[MessageType] AS [message_type], n.[StartLog] AS [start_log], n.[OtherPolicy] AS [other_policy],
  n.[MessageType] AS [lane], n.[Owners] AS [owners] FROM @noted AS n;`;
}

/**
 * Each look stops at the first free row of one filtered index, so a backlog costs no more than one message. READPAST
 * hides a locked key, although a claim would queue for it. So the keys are also read without locks.
 */
function surveyLanes(names: Names): string {
  const look = (index: FilteredIndex, row: string, condition: string, hint = looking): string =>
    `SELECT TOP (1) 1 FROM ${rowsIn(names, index, row, seek, hint)} AND ${row}.[LaneDigest] = @lane AND ${condition}`;
  const messages = [
    look('inbox_index_ready', 'i', free('i')),
    look('inbox_index_waiting', 'i', `i.[NextAttemptAtUtc] <= ${now} AND ${free('i')}`),
  ];
  const unleased = `k.[LockedUntilUtc] <= ${now}`;
  const keys = (hint: string): string[] => [
    look('keys_index_due', 'k', unleased, hint),
    look('keys_index_waiting', 'k', `k.[NextAttemptAtUtc] <= ${now} AND ${unleased}`, hint),
  ];
  const findFree = [...messages, ...keys(looking)].map(
    (row) => `IF @free = 0 SET @free = ISNULL((${row}), 0);`,
  );
  const mayBeFree = keys(dirty).map((row) => `EXISTS (${row})`);
  const survey = `
  SET @free = 0;
  ${findFree.join('\n  ')}
  SET @due = CASE WHEN EXISTS (SELECT 1 FROM ${names.inboxLanes} AS l WHERE l.[LaneDigest] = @lane AND ${probeIsDue}) THEN 1
    WHEN ${laneIsActive(names, false, '@lane')} AND (@free = 1 OR ${mayBeFree.join('\n    OR ')}) THEN 1 ELSE 0 END;
  SET @seconds = (${nextDueSql(names, '@lane', '@free')});
  INSERT INTO @found ([MessageType], [Due], [Seconds]) VALUES (@type, @due, @seconds);`;
  return atOneTime(`
DECLARE @free BIT, @due BIT, @seconds FLOAT;
DECLARE @found TABLE ([MessageType] NVARCHAR(200) NOT NULL, [Due] BIT NOT NULL, [Seconds] FLOAT NULL);${eachLane(survey)}
SELECT n.[MessageType] AS [message_type], n.[Due] AS [due], n.[Seconds] AS [seconds] FROM @found AS n;`);
}
