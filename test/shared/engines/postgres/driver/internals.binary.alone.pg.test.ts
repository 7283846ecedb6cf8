import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { afterAll, afterEach, expect, onTestFinished, test } from 'vitest';
import { connect, postgresInbox, postgresOutbox } from '../../../../../shared/engines/postgres/index.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { checkSchema } from '../../../../../shared/engines/postgres/schema/check.ts';
import { migrate } from '../../../../../shared/engines/postgres/schema/migrate.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { postgres } from '../../../../support/engine/postgres.ts';
import { tour } from '../../../../support/engine/tour.ts';

const db = await postgres.createDatabase();
const names = postgresNames();
const refusal = { code: 'RELAYBOX_CONFIGURATION', message: expect.stringContaining('`binary`') };
const request = { destination: 'orders', limit: 1, leaseMs: 1_000 };

afterEach(async () => {
  pg.defaults.binary = false;
  await closeConnections();
});
afterAll(() => db.drop());

async function binaryClient(): Promise<pg.Client> {
  const client = await new pg.Client({ connectionString: db.url, binary: true }).connect();
  onTestFinished(() => client.end());
  return client;
}

test('the functions and connect() work even if the application sets pg.defaults.binary', async () => {
  pg.defaults.binary = true;
  await tour(db, () => db.url);
  const database = connect({ url: db.url });
  onTestFinished(() => database.end());
  expect((await migrate(database, names)).applied).toEqual([]);
  expect((await database.query('SELECT $1::int AS n', [200])).rows).toEqual([{ n: 200 }]);
  const own = await database.withClient((client) => client.query('SELECT $1::int', [1]));
  expect(own.fields[0].format).toBe('binary');
});

test.each(['its options', 'pg.defaults'])('a pool that is binary by %s is refused by name', async (by) => {
  pg.defaults.binary = by === 'pg.defaults';
  const pool = new pg.Pool({ connectionString: db.url, binary: by === 'its options' });
  onTestFinished(() => pool.end());
  await expect(migrate(pool, names)).rejects.toMatchObject(refusal);
  await expect(checkSchema(pool, names)).rejects.toMatchObject(refusal);
  await expect(postgresOutboxStore(pool).survey()).rejects.toMatchObject(refusal);
  expect(pool.idleCount).toBe(pool.totalCount);
});

test('a store on a binary client is refused before it takes a lease', async () => {
  const client = await binaryClient();
  await expect(postgresOutboxStore(client).lease(request)).rejects.toMatchObject(refusal);
  await expect(checkSchema(client, names)).resolves.toMatchObject({ legacyIdentity: false });
});

test('a binary client can add and cancel', async () => {
  const client = await binaryClient();
  const message = { id: randomUUID(), messageType: 'order.placed', payload: {} };
  const outgoing = { ...message, destination: 'orders', delaySeconds: 600 };
  const outbox = postgresOutbox();
  await client.query('BEGIN');
  expect(await outbox.add(client, outgoing)).toEqual({ id: message.id, added: true });
  expect(await outbox.add(client, outgoing)).toEqual({ id: message.id, added: false });
  expect(await outbox.cancel(client, message.id)).toBe('cancelled');
  expect(await postgresInbox().add(client, { ...message, source: 'shop' })).toMatchObject({ added: true });
  await client.query('ROLLBACK');
});
