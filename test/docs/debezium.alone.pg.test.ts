import { randomUUID } from 'node:crypto';
import { afterAll, beforeEach, expect, inject, test } from 'vitest';
import { debezium } from '../../examples/mappings/debezium.ts';
import { createIngest, type Mapping } from '../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { type Change, cloudEvent, ownFormat } from '../events/debezium.ts';
import { watchWarnings } from '../support/warnings.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
const settings = readSettings({ RELAYBOX_DATABASE_URL: box.url });
afterAll(() => box.close());
beforeEach(() => box.reset());

const rows = (op: Change['op'], lsn: number | null, ...ids: string[]): Change[] =>
  ids.map((id) => ({ op, lsn, after: { id: JSON.rawJSON(id), name: 'Ada' } }));

const snapshot = rows('r', 100, '1', '2', '3');
const changes: Change[] = [
  ...snapshot,
  // A COPY, with two keys that are the same JavaScript number.
  ...rows('c', 200, '9007199254740992', '9007199254740993'),
  // A changed key.
  { op: 'd', lsn: 300, before: { id: 1, name: '' } },
  ...rows('c', 300, '4'),
  // The same update twice.
  ...rows('u', 400, '2'),
  ...rows('u', 500, '2'),
  ...rows('r', null, '2', '3'),
  { op: 't', lsn: 600 },
  { op: 't', lsn: 600, table: 'orders' },
];

/** Resolves to all rows of the inbox. */
async function ingest(events: readonly unknown[], mapping?: Mapping) {
  const Records = events.map((event) => ({
    messageId: randomUUID(),
    eventSource: 'aws:sqs',
    body: JSON.stringify(event),
    attributes: {},
    messageAttributes: {},
  }));
  await createIngest({ source: 'crm', mapping, settings })({ Records }, box.context());
  return await box.query('SELECT message_type AS type, payload, state FROM inbox_messages ORDER BY sequence');
}

test.each([
  ['CloudEvents', cloudEvent, true],
  ['CloudEvents without schemas', cloudEvent, false],
  ['its own format', ownFormat, true],
  ['its own format without schemas', ownFormat, false],
])("the example's mapping keeps each of Debezium's changes once, in %s", async (_, write, schemas) => {
  const warnings = watchWarnings();
  const events = changes.map((change) => write(change, schemas));
  const stored = await ingest(events, debezium);
  expect(stored).toMatchObject(
    changes.map(({ op, table = 'customers' }) => ({ type: `public.${table}.${op}`, state: 0 })),
  );
  expect(stored[4]?.payload).toBe('{"before":null,"after":{"id":"9007199254740993","name":"Ada"}}');
  expect(await ingest(events, debezium)).toEqual(stored);
  expect(warnings()).toEqual([]);
});

test('the warning about a lost change leads to the mapping, which then takes every change as new', async () => {
  const events = snapshot.map((change) => cloudEvent(change));
  expect(await ingest(events)).toHaveLength(1);
  expect(JSON.stringify(box.logs)).toContain('receive-foreign-events.md#switch-a-running-inbox');
  expect(await ingest(events, debezium)).toHaveLength(1 + snapshot.length);
});

test('a tombstone, a heartbeat and an update without a position are unreadable', async () => {
  const events = [null, { ts_ms: 1 }, cloudEvent({ op: 'u', lsn: null })];
  expect(await ingest(events, debezium)).toMatchObject(events.map(() => ({ state: 3 })));
});
