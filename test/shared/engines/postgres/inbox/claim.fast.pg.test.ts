import { afterAll, beforeEach, expect, it } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { claimRequest, inboxRow } from '../../../../support/inbox-rows.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const db = await createMigratedDatabase();
const database = connect({ url: db.url });
const store = postgresInboxStore(database);
const count = async (where: string) =>
  (await db.pool.query(`SELECT FROM inbox_messages WHERE ${where}`)).rowCount;
beforeEach(() => db.pool.query('TRUNCATE inbox_messages, inbox_keys'));
afterAll(() => database.end().then(db.drop));

it.each([3, 4, 5, 6])('a claim returns what it has leased if its statement %i fails', async (failing) => {
  await store.ingest([null, 'a', 'a', 'b'].map((partitionKey) => inboxRow({ partitionKey })));
  let sent = 0;
  const query = (text: string, values?: unknown[]) =>
    ++sent < failing ? db.pool.query(text, values) : Promise.reject(new Error('The database is away'));
  const failingStore = postgresInboxStore({ begin: (limits) => database.begin(limits), query });

  const claim = await failingStore.claim(claimRequest({ perKey: 10 })).catch(() => undefined);

  expect(sent).toBe(failing);
  expect(claim?.messages.length ?? 0).toBe(await count('state = 1'));
  // The fourth claims the keys' heads.
  if (failing > 4) expect(claim).toMatchObject({ brokeOff: expect.stringContaining('away'), more: true });
});

it.each([
  ['its bytes are used up', 'true', 3],
  ['a message must run alone', 'false', 1],
])('a claim locks no rows behind the one where %s', async (_, fresh, taken) => {
  await store.ingest(Array.from({ length: 50 }, () => inboxRow({ payload: '1234567890' })));
  await db.pool.query(`UPDATE inbox_messages SET lost_leases = 1 WHERE NOT ${fresh}`);
  const { messages } = await postgresInboxStore(database).claim(claimRequest({ maxBytes: 35 }));
  expect(messages).toHaveLength(taken);
  // A lock leaves its transaction's id on the row. The server reads one row ahead.
  expect(await count("state = 0 AND xmax::text <> '0'")).toBeLessThanOrEqual(2);
});
