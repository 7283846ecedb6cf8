import { messageId, parseJson } from '../../shared/index.ts'; // 'relaybox'
import type { Mapping } from '../../shared/lambda/postgres/index.ts'; // 'relaybox/postgres/lambda'

interface Change {
  op?: string;
  source?: Record<string, string | number | null>;
  before?: unknown;
  after?: unknown;
}

/** Reads the PostgreSQL connector's CloudEvents, and its own JSON format. */
export const debezium: Mapping = (_record, { body, message }) => {
  const json = parseJson<(Change & { payload?: Change }) | null>(message?.payload ?? body) ?? {};
  const change = json.payload ?? json;
  // A CloudEvent has these fields in its extensions, which arrive as headers.
  const field = (name: string) =>
    change.source?.[name] ?? message?.headers[`iodebezium${name.replace('_', '')}`];
  const [name, schema, table] = ['name', 'schema', 'table'].map(field);
  const op = change.op ?? field('op');
  // A row of an incremental snapshot may have only the time at which it was read.
  const position = field('lsn') ?? (op === 'r' ? field('ts_ms') : undefined);
  if (!name || !schema || !table || !op || !position)
    throw new Error('This is not a change of a PostgreSQL table');
  const messageType = `${schema}.${table}.${op}`;
  const payload = JSON.stringify({ before: change.before ?? null, after: change.after ?? null });
  return { ...message, id: messageId(name, position, messageType, payload), messageType, payload };
};
