/**
 * Tests use PostgreSQL's column names on both engines. For SQL Server, `next_attempt_at_utc` becomes
 * `NextAttemptAtUtc`. Columns that only one engine has are left out.
 */
const message = [
  'id',
  'message_type',
  'payload',
  'headers',
  'correlation_id',
  'created_at_utc',
  'next_attempt_at_utc',
  'retry_count',
  'max_retries',
  'state',
  'processed_at_utc',
  'last_error',
  'partition_key',
  'tenant',
  'sequence',
] as const;

const pause = ['paused_at_utc', 'paused_until_utc', 'paused_by', 'paused_reason'] as const;
const breaker = [
  'failures',
  'unavailable_until_utc',
  'last_error',
  'unavailable_since_utc',
  'tried',
] as const;

/** Columns of each table. `effects` is the application's: what handlers write in tests. */
export const tableColumns = {
  outbox: [...message, 'destination', 'locked_until_utc', 'parked', 'blocks_key', 'bucket', 'erased_at_utc'],
  archive: [...message, 'destination'],
  inbox: [
    ...message,
    'source',
    'external_message_id',
    'consumer',
    'locked_until_utc',
    'lock_token',
    'lost_leases',
    'final_attempt',
    'attempt_due_at_utc',
    'attempt_started_at_utc',
    'blocks_key',
    'erased_at_utc',
  ],
  leases: ['destination', 'bucket', 'lock_token', 'locked_until_utc'],
  lanes: [
    'destination',
    'served_until_utc',
    ...breaker,
    'probe_token',
    'probe_until_utc',
    ...pause,
    'owners',
  ],
  keys: [
    'consumer',
    'source',
    'partition_key',
    'head_sequence',
    'head_type',
    'tenant',
    'next_attempt_at_utc',
    'blocked',
    'lock_token',
    'locked_until_utc',
  ],
  inboxLanes: [
    'consumer',
    'message_type',
    ...pause,
    'last_claim_at_utc',
    'failures',
    'last_error',
    'unavailable_until_utc',
    'owners',
  ],
  tenants: ['tenant', 'held_until_utc', 'capped_at_utc', 'max_running'],
  receipts: ['digest', 'content_digest', 'received_at_utc'],
  workers: ['worker', 'last_cycle_at_utc'],
  traffic: ['step', 'at_ms', 'kind', 'name', 'bookmark'],
  effects: ['place', 'id'],
} as const;

export type Table = keyof typeof tableColumns;
export type Column<T extends Table> = (typeof tableColumns)[T][number];

/** The default order of each table's rows. */
export const tableOrder: Readonly<Record<Table, readonly string[]>> = {
  outbox: ['sequence', 'id'],
  archive: ['sequence', 'id'],
  inbox: ['sequence', 'id'],
  leases: ['destination', 'bucket'],
  lanes: ['destination'],
  keys: ['consumer', 'source', 'partition_key'],
  inboxLanes: ['consumer', 'message_type'],
  tenants: ['tenant'],
  receipts: ['received_at_utc'],
  workers: ['worker'],
  traffic: ['step', 'at_ms'],
  effects: ['place'],
};

/** What a column holds, and so how it is read and written. */
export type Kind = 'text' | 'number' | 'digits' | 'boolean' | 'guid' | 'instant' | 'json' | 'bytes';

const kinds: Readonly<Record<string, Kind>> = {
  id: 'guid',
  lock_token: 'guid',
  probe_token: 'guid',
  headers: 'json',
  tried: 'json',
  owners: 'json',
  parked: 'boolean',
  blocks_key: 'boolean',
  blocked: 'boolean',
  // Numbers of 64 bits come as their digits, on both engines.
  sequence: 'digits',
  head_sequence: 'digits',
  place: 'digits',
  at_ms: 'digits',
  digest: 'bytes',
  retry_count: 'number',
  max_retries: 'number',
  max_running: 'number',
  state: 'number',
  bucket: 'number',
  step: 'number',
  failures: 'number',
  lost_leases: 'number',
  final_attempt: 'number',
};

/** The kind of a column. An effect's id is free text. */
export function kindOf(table: Table, column: string): Kind {
  if (column.endsWith('_utc')) return 'instant';
  if (table === 'effects' && column === 'id') return 'text';
  return kinds[column] ?? 'text';
}
