/** Changes in the two JSON formats of Debezium 3.4.0's connector for PostgreSQL. The schemas are shortened. */
export interface Change {
  readonly op: 'r' | 'c' | 'u' | 'd' | 't';
  readonly lsn: number | null;
  readonly table?: string;
  readonly before?: object;
  readonly after?: object;
}

const TIME_MS = 1_767_225_600_000;

function sourceOf({ op, lsn, table = 'customers' }: Change) {
  return {
    version: '3.4.0.Final',
    connector: 'postgresql',
    name: 'crm',
    ts_ms: TIME_MS,
    snapshot: lsn === null ? 'incremental' : String(op === 'r'),
    db: 'crm',
    sequence: `[null,"${lsn}"]`,
    schema: 'public',
    table,
    txId: 726,
    lsn,
    xmin: null,
  };
}

const rowsOf = ({ op, before, after }: Change) =>
  op === 't' ? {} : { before: before ?? null, after: after ?? null };
const wrapped = (payload: object, schemas: boolean) =>
  schemas ? { schema: { type: 'struct' }, payload } : payload;

export function ownFormat(change: Change, schemas = true): object {
  const payload = {
    ...rowsOf(change),
    source: sourceOf(change),
    transaction: null,
    op: change.op,
    ts_ms: TIME_MS,
  };
  return wrapped(payload, schemas);
}

export function cloudEvent(change: Change, schemas = true): object {
  const source = sourceOf(change);
  const extensions = Object.entries({ op: change.op, ...source }).map(([name, value]) => [
    `iodebezium${name.replace('_', '')}`,
    value === null ? null : String(value),
  ]);
  return {
    id: `name:crm;lsn:${source.lsn};txId:${source.txId};sequence:${source.sequence}`,
    source: '/debezium/postgresql/crm',
    specversion: '1.0',
    type: 'io.debezium.connector.postgresql.DataChangeEvent',
    time: new Date(TIME_MS).toISOString(),
    datacontenttype: 'application/json',
    ...Object.fromEntries(extensions),
    data: wrapped(rowsOf(change), schemas),
  };
}
