import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { listPage } from '../../../../../shared/engines/postgres/operations/list.ts';
import type { Filter } from '../../../../../shared/operations/requests/filters.ts';
import { listStates } from '../../../../../shared/operations/responses/index.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { erasures, floors, inbox, maintenance, operations, outbox, producer } from './calls.ts';
import { record } from './record.ts';

const ENGINE = 'shared/engines/postgres';

const HEADER = `-- What the producer, the stores and the operations send to PostgreSQL, with the default table names.
-- Each statement stands once, under the first call that sends it. To update this file: npm run statements
`;

const db = await createMigratedDatabase();
// The doctor does not ask PostgreSQL 14 for its collation's version, so the list lacks a statement there.
const { rows } = await db.pool.query('SHOW server_version_num');
const getsAll = Number(rows[0].server_version_num) >= 150_000;
const database = connect({ url: db.url }, { max: 1 });
const sent = await record(async (note) => {
  await database.query('SELECT');
  for (const calls of [producer, outbox, floors, inbox, operations, erasures, maintenance])
    await calls(database, note);
}).finally(() => database.end().then(db.drop));

test.runIf(getsAll)('statements.sql shows what is sent', async () => {
  await expect(`${HEADER}\n${sent}`).toMatchFileSnapshot('./statements.sql');
});

test('with the longest name for the schema, no statement has the 16 KB that pin RDS Proxy', () => {
  const schema = 's'.repeat(63);
  const filters = {
    ...{ destination: 'd', consumer: 'c', messageType: 't', source: 'self', partitionKey: 'k' },
    ...{ correlationId: 'c', since: 1, until: 1, error: 'e', blocking: true, unhandled: true },
  } satisfies Required<Omit<Filter, 'box'>>;
  const page = { sort: ['time', 'id'], after: ['', ''], through: ['', ''], limit: 1 } as const;
  const lists = (['outbox', 'inbox'] as const).flatMap((box) =>
    listStates.map((state) => listPage(postgresNames({ schema }), { box, state, ...filters, ...page }).text),
  );
  const texts = [...sent.replaceAll('"public"', `"${schema}"`).split(/^(?=-- )/m), ...lists];
  expect(texts.length).toBeGreaterThan(200);
  expect(texts.filter((text) => Buffer.byteLength(text) > 16_000)).toEqual([]);
});

test.runIf(getsAll)('no statement of the source is missing from it', () => {
  const files = globSync([
    `${ENGINE}/{outbox,inbox,operations}/*.ts`,
    `${ENGINE}/{producer,checkpoints,horizon}.ts`,
  ]);
  const missing = files.flatMap((file) => {
    const code = readFileSync(file, 'utf8').replace(/^\s*(?:\/\/|\/?\*).*/gm, '');
    // From a clause's keyword to the first thing that is filled in or escaped.
    const pieces =
      code.match(/(?<![Rr]un )\b(?:SELECT|INSERT INTO|UPDATE|DELETE FROM|SET|WHERE) [^$`'"\\\n]*/g) ?? [];
    return pieces.filter((piece) => !sent.includes(piece.trim())).map((piece) => `${file}: ${piece}`);
  });
  expect(files.length).toBeGreaterThan(20);
  expect(missing, 'Add a call that sends these to calls.ts').toEqual([]);
});
