import { createHash } from 'node:crypto';
import { refuseUnknownOptions } from '../../core/input.ts';
import type { TableNames, TableOptions } from '../../core/tables.ts';

/** Validated, quoted and schema-qualified identifiers. */
export interface Names extends Pick<TableOptions, 'planHints'> {
  readonly schema: string;
  readonly outbox: string;
  readonly outboxArchive: string;
  readonly outboxSequence: string;
  readonly inbox: string;
  readonly inboxSequence: string;
  readonly leases: string;
  readonly lanes: string;
  readonly keys: string;
  readonly inboxLanes: string;
  /** @internal */
  readonly tenants: string;
  readonly receipts: string;
  readonly workers: string;
  /** @internal */
  readonly traffic: string;
  readonly version: string;
  /** The names as configured, without quotes. */
  readonly plain: Required<TableNames>;
  /** What `{{name}}` stands for in the migrations. */
  readonly placeholders: Readonly<Record<string, string>>;
}

/** An engine's limit on the length of a name. */
export interface NameLimit {
  readonly most: number;
  /** A name's length, as the server counts it. */
  readonly size: (name: string) => number;
}

/** Derives a name, such as an index's, from a table's. A name that must be shortened gets a digest to keep it unique. */
export function derivedName(
  prefix: string,
  table: string,
  suffix: string,
  { most, size }: NameLimit,
): string {
  const whole = `${prefix}${table}${suffix}`;
  if (size(whole) <= most) return whole;
  const tail = `_${createHash('sha256').update(whole).digest('hex').slice(0, 8)}${suffix}`;
  let head = `${prefix}${table}`;
  while (size(head + tail) > most) head = [...head].slice(0, -1).join('');
  return head + tail;
}

/** Refuses an unknown option, which would leave a table under its default name. */
export function checkTableOptions(tables: TableOptions): void {
  refuseUnknownOptions('the tables', tables, ['schema', 'outboxTable', 'inboxTable', 'planHints']);
}
