import { afterAll, beforeEach, expect, it } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import type { ClaimedInboxMessage, FullInboxStore } from '../../../../../shared/inbox/store/store.ts';
import { begin, claimIds, claimOnly, ingestOne } from '../../../../../shared/store-suite/inbox/harness.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { until } from '../../../../support/until.ts';

const { url, pool, drop } = await createMigratedDatabase();
const database = connect({ url }, { max: 4 });
const store: FullInboxStore = postgresInboxStore(database);
afterAll(() => database.end().then(drop));
beforeEach(() => pool.query('TRUNCATE inbox_messages, inbox_keys'));

// Advisory lock 1 stalls a renewal or a release between its lock of the keys and its refresh.
await pool.query(`CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF current_query() ~ 'unnest\\(.*AS r \\(id, token\\)' THEN PERFORM pg_advisory_xact_lock(1); END IF; RETURN NULL;
  END $$;
  CREATE TRIGGER stall BEFORE UPDATE ON inbox_messages EXECUTE FUNCTION stall()`);

const waitsFor = async (event: string) =>
  (
    await pool.query('SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = $1', [
      event,
    ])
  ).rowCount === 1;

async function markOpen(message: ClaimedInboxMessage) {
  const transaction = await begin(store);
  await store.markProcessed(transaction, message);
  return transaction;
}

it.for([
  ['renewal', (message: ClaimedInboxMessage) => store.renew([message], 60_000)],
  ['release', (message: ClaimedInboxMessage) => store.release([message])],
] as const)(
  'the late %s of a finished message leaves a key alone that was created again',
  async ([, late]) => {
    await ingestOne(store, { partitionKey: 'k' });
    const finished = await claimOnly(store);
    await (await markOpen(finished)).commit();
    const gate = await pool.connect();
    await gate.query('SELECT pg_advisory_lock(1)');
    let ended = false;
    const running = late(finished).finally(() => {
      ended = true;
    });
    await until(() => waitsFor('advisory'), Boolean);

    await ingestOne(store, { partitionKey: 'k' });
    const { externalMessageId } = await ingestOne(store, { partitionKey: 'k', messageType: 'order.paid' });
    const handling = await markOpen(await claimOnly(store));
    gate.release(true);
    await until(async () => ended || (await waitsFor('transactionid')), Boolean);
    await handling.commit();
    await running;
    expect(await claimIds(store, { messageType: 'order.paid' })).toEqual([externalMessageId]);
  },
);
