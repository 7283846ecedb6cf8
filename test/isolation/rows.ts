/** The rows that a schedule starts with, and those that it ends with. */
import { messageId } from '../../shared/message/id.ts';
import { State } from '../../shared/message/message.ts';
import { isScheduleType } from '../../shared/message/schedule.ts';
import type { Columns, Row } from '../support/engine/gateway.ts';
import type { EngineDatabase } from '../support/engine/test-engine.ts';
import { secondsFromNow } from '../support/engine/values.ts';

export const SOURCE = 'shop';
export const DESTINATION = 'orders';

/** The names of two Processed messages of a key, which a replay runs again. */
export const REPLAYED: readonly string[] = ['first again', 'second again'];

/** A message that is there before an operation starts. */
export interface Given {
  readonly box: 'inbox' | 'outbox';
  readonly name: string;
  readonly key?: string | undefined;
  /** @default 'note' */
  readonly type?: string;
  readonly columns?: Columns<'inbox'> & Columns<'outbox'>;
}

/** A message without its tokens, times and sequence. */
export interface Seen {
  readonly box: Given['box'];
  readonly name: string;
  readonly key: unknown;
  readonly type: string;
  readonly payload: unknown;
  /** Its state's name, or `Expired` if it was given with a lease that has ended. */
  readonly state: string;
  readonly attempts: number;
  readonly lostLeases: number;
  /** Its next attempt is in the future, or its type is throttled. A schedule's retry counts, though it is seconds away. */
  readonly waits: boolean;
  readonly blocksKey: unknown;
}

/** Every time in these tests is much further away than this, so the two clocks need not agree. */
const FAR_MS = 600_000;

const names = new Map<string, string>();

/** The row id of the message with this name. */
export function idOf(name: string): string {
  const id = messageId('isolation', name);
  names.set(id, name);
  return id;
}

/** Puts names in the place of ids, and "new" in the place of those that Relaybox made up. */
export function named(text: string): string {
  return text.replace(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, (id) => names.get(id) ?? 'new');
}

/** Leaves only these messages in the database, in this order. */
export async function arrange(db: EngineDatabase, consumer: string, given: readonly Given[]): Promise<void> {
  // TRUNCATE would take longer than the schedule, and cost the connections their plans.
  const tables = ['inbox', 'keys', 'inboxLanes', 'receipts', 'outbox', 'lanes', 'effects'] as const;
  const empty = tables.map((table) => `DELETE FROM ${db.tables[table]};`).join('');
  await db.sql({ postgres: empty, sqlserver: empty });
  for (const { box, name, key = null, type = 'note', columns } of given) {
    const row = { id: idOf(name), message_type: type, partition_key: key, ...columns };
    if (box === 'outbox') await db.insert(box, { ...row, destination: DESTINATION });
    else await db.insert(box, { consumer, source: SOURCE, external_message_id: name, ...row });
  }
  const keyed = given.filter(({ box, key }) => box === 'inbox' && key !== undefined);
  const standing = keyed.length > 0 ? await db.rows('inbox', { state: [0, 1, 3] }) : [];
  for (const [key, [head]] of Map.groupBy(standing, (row) => row.partition_key)) {
    if (key === null || !head) continue;
    await db.insert('keys', {
      ...(isScheduleType(String(head.message_type)) && { next_attempt_at_utc: head.next_attempt_at_utc }),
      consumer,
      source: String(head.source),
      partition_key: String(key),
      head_sequence: String(head.sequence),
      head_type: String(head.message_type),
      blocked: head.state === State.Failed,
    });
  }
}

/** The messages of both boxes. Those of a key are in sequence order, which means nothing between other messages. */
export async function messagesIn(db: EngineDatabase): Promise<Seen[]> {
  const both = ['message_type', 'partition_key', 'payload', 'state', 'retry_count', 'blocks_key'] as const;
  const columns = [...both, 'id', 'next_attempt_at_utc', 'locked_until_utc'] as const;
  const inbox = await db.rows('inbox', {}, { columns: [...columns, 'external_message_id', 'lost_leases'] });
  const outbox = await db.rows('outbox', {}, { columns });
  const throttled = await db.sql({
    postgres: `SELECT message_type AS type FROM ${db.tables.inboxLanes} WHERE throttled_until_utc IS NOT NULL`,
    sqlserver: `SELECT [MessageType] AS [type] FROM ${db.tables.inboxLanes} WHERE [ThrottledUntilUtc] IS NOT NULL`,
  });
  const seen = [...inbox, ...outbox].map((row: Partial<Row<'inbox'>>): Seen => {
    const inInbox = 'lost_leases' in row;
    const isSchedule = isScheduleType(String(row.message_type));
    const expired = Date.parse(String(row.locked_until_utc)) < Date.now() - FAR_MS;
    return {
      box: inInbox ? 'inbox' : 'outbox',
      name: named(String(inInbox ? row.external_message_id : row.id)),
      key: isSchedule ? `schedule of ${row.partition_key}` : row.partition_key,
      type: String(row.message_type),
      payload: row.payload,
      state: expired ? 'Expired' : String(Object.keys(State)[Number(row.state)]),
      attempts: Number(row.retry_count),
      lostLeases: inInbox ? Number(row.lost_leases) : 0,
      waits:
        (isSchedule && row.state === State.Pending && Number(row.retry_count) > 0) ||
        Date.parse(String(row.next_attempt_at_utc)) > Date.now() + FAR_MS ||
        throttled.some(({ type }) => type === row.message_type),
      blocksKey: row.blocks_key,
    };
  });
  const place = ({ box, key, name }: Seen) => `${box} ${key ?? name}`;
  return seen.sort((one, other) => place(one).localeCompare(place(other)));
}

/** The unfinished messages that have no reason to wait: neither a time of their own, nor an earlier message of their key. */
export function overdue(messages: readonly Seen[]): Seen[] {
  const unfinished = ({ state }: Seen) => ['Pending', 'Processing', 'Expired'].includes(state);
  const standing = messages.filter((message) => unfinished(message) || message.blocksKey);
  const isHead = (message: Seen) =>
    message.key === null ||
    standing.find(({ box, key }) => box === message.box && key === message.key) === message;
  return standing.filter((message) => unfinished(message) && !message.waits && isHead(message));
}

/** Lets the time pass that leases last. */
export async function expireLeases(db: EngineDatabase): Promise<void> {
  await db.expireInboxLeases();
  await db.update('leases', { locked_until_utc: secondsFromNow(-1) });
}
