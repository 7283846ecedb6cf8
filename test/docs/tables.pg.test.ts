import { readFileSync } from 'node:fs';
import pg from 'pg';
import { afterAll, beforeAll, expect, inject, it, onTestFinished } from 'vitest';
import { Rejected } from '../../shared/index.ts';
import { inboxHandler } from '../../shared/lambda/postgres/index.ts';
import { State } from '../../shared/message/message.ts';
import { type TestRelaybox, testRelaybox } from '../../shared/testing/index.ts';
import { legacySchema } from '../support/legacy-schema.ts';

const page = readFileSync('docs/tables.md', 'utf8');
const BOXES = ['outbox', 'inbox'];

/** The cells of the table whose first heading is `head`. */
function rowsOf(head: string): string[][] {
  const table = page.split('\n\n').find((block) => block.startsWith(`| ${head} |`)) ?? '';
  const lines = table.replaceAll('`', '').split('\n').slice(2);
  return lines.map((line) => line.slice(2, -2).split(' | '));
}

let box: TestRelaybox;
beforeAll(async () => {
  box = await testRelaybox({ url: inject('postgresUrl'), tables: { schema: 'relaybox' } });
  await box.query(legacySchema);
});
afterAll(() => box.close());

/** Each column's type, as the page writes it. */
async function columnsOf(table: string): Promise<Record<string, string>> {
  const rows = await box.query<{ name: string; type: string }>(
    `SELECT attname AS name, typname || coalesce('(' || nullif(atttypmod, -1) - 4 || ')', '')
       || CASE WHEN attnotnull THEN '' ELSE ', nullable' END AS type
     FROM pg_attribute JOIN pg_type t ON t.oid = atttypid WHERE attrelid = $1::regclass AND attnum > 0`,
    [table],
  );
  return Object.fromEntries(rows.map(({ name, type }) => [name, type.replace('int4', 'integer')]));
}

it('docs/tables.md has the code of each state', () => {
  const listed = rowsOf('Code').map(([code, state]) => [state, Number(code)]);
  expect(Object.fromEntries(listed)).toEqual(State);
});

it.each(BOXES)("the %s's public columns are the .NET package's and the tenant", async (name) => {
  const listed = rowsOf('Column').filter(([, where]) => where === name || where === 'both');
  const told = Object.fromEntries(listed.map(([column, , type]) => [column, type]));

  expect(told).toEqual({ ...(await columnsOf(`public.${name}_messages`)), tenant: expect.any(String) });
  expect(await columnsOf(`relaybox.${name}_messages`)).toMatchObject(told);
});

const queries = [...page.matchAll(/^```sql\n(.*?);\n```/gms)].map(([, sql = '']) => sql);

it('the queries of docs/tables.md answer their questions', async () => {
  const handler = inboxHandler({ messageType: 'order.placed' }, async ({ payload }) => {
    if (payload === 'bad') throw new Rejected('no such order');
  });
  for (const payload of ['good', 'good', 'bad']) await box.deliver(handler, 'order.placed', payload);
  await box.query(`INSERT INTO relaybox.outbox_messages (id, destination, message_type, payload, created_at_utc, state)
    VALUES ('01933b5e-7c00-7000-8000-000000000001', 'orders', 'order.placed', '{}', now(), ${State.Pending})`);

  expect(await Promise.all(queries.map((sql) => box.query(sql)))).toEqual([
    [{ state: State.Pending, processed_at_utc: null, last_error: null }],
    [{ message_type: 'order.placed', failed: '1' }],
  ]);
});

it('each query of docs/tables.md has an index of its own', async () => {
  const client = new pg.Client({ connectionString: box.url, options: '-c enable_seqscan=off' });
  await client.connect();
  onTestFinished(() => client.end());
  const used = [];
  for (const sql of queries) {
    const { rows } = await client.query(`EXPLAIN (FORMAT JSON) ${sql}`);
    used.push(...(JSON.stringify(rows).match(/(?<="Index Name":"\w+_)[a-z]+(?=")/g) ?? []));
  }
  expect(used).toEqual(['pkey', 'failed']);
});
