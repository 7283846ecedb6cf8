import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { execute } from '../../../../../shared/engines/postgres/driver/execute.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import {
  discardInbox,
  requeueInbox,
} from '../../../../../shared/engines/postgres/operations/inbox-decisions.ts';
import {
  discardOutbox,
  releaseFollowers,
  requeueOutbox,
} from '../../../../../shared/engines/postgres/operations/outbox-decisions.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { claimRequest, inboxRow } from '../../../../support/inbox-rows.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const { pool, tables, url, drop } = await createMigratedDatabase();
const database = connect({ url });
const inbox = postgresInboxStore(database, tables);
const outbox = postgresOutboxStore(database, tables);
afterAll(async () => {
  await database.end();
  await drop();
});
beforeEach(() => pool.query('TRUNCATE outbox_messages, outbox_leases, inbox_messages, inbox_keys'));

const rowsOf = async (table: string) => (await pool.query(`SELECT * FROM ${table} ORDER BY sequence`)).rows;
const buckets = Array.from({ length: 64 }, (_, bucket) => bucket);
const lease = (leaseMs: number) => outbox.lease({ destination: 'orders', limit: 64, leaseMs, buckets });

/** Inserts an outbox row with more columns and their values; answers its id. */
async function outboxRow(more: Record<string, string>): Promise<string> {
  const { rows } = await pool.query(
    `INSERT INTO outbox_messages (id, destination, message_type, payload, created_at_utc, ${Object.keys(more).join(', ')})
     VALUES (gen_random_uuid(), 'orders', 'x', '{}', now(), ${Object.values(more).join(', ')}) RETURNING id`,
  );
  return rows[0].id;
}

describe('a message that changed between the read and the write is left alone', () => {
  it('in the inbox', async () => {
    await inbox.ingest([inboxRow(), inboxRow({ messageType: 'other' })]);
    await inbox.claim(claimRequest());
    const before = await rowsOf('inbox_messages');
    const [running, due] = before.map(({ id }) => id);
    await execute(pool, discardInbox(tables, { ids: [running], note: 'x', revisions: '{}' }));
    await execute(pool, requeueInbox(tables, { ids: [running, due], revisions: '{}', afterOnFailed: false }));
    expect(await rowsOf('inbox_messages')).toEqual(before);
  });

  it('in the outbox', async () => {
    const ids = [
      await outboxRow({ next_attempt_at_utc: "now() + interval '1 minute'", retry_count: '2' }),
      await outboxRow({ state: '2', processed_at_utc: 'now()' }),
      await outboxRow({ state: '1', locked_until_utc: "now() + interval '1 minute'" }),
    ];
    const before = await rowsOf('outbox_messages');
    const held = await lease(20_000);
    await execute(
      pool,
      requeueOutbox(tables, { revisions: '{}', destination: 'orders', token: held?.token, ids }),
    );
    await execute(
      pool,
      discardOutbox(tables, {
        destination: 'orders',
        token: held?.token,
        ids: ids.slice(1),
        note: 'x',
        revisions: '{}',
      }),
    );
    expect(await rowsOf('outbox_messages')).toEqual(before);
  });
});

it('a command whose own lease ran out changes nothing', async () => {
  const failed = await outboxRow({ state: '3', processed_at_utc: 'now()', partition_key: "'k'" });
  await outboxRow({ partition_key: "'k'", parked: 'true' });
  const held = await lease(1);
  await sleep(20);
  const before = await rowsOf('outbox_messages');
  await execute(
    pool,
    requeueOutbox(tables, { revisions: '{}', destination: 'orders', token: held?.token, ids: [failed] }),
  );
  await execute(
    pool,
    discardOutbox(tables, {
      destination: 'orders',
      token: held?.token,
      ids: [failed],
      note: 'x',
      revisions: '{}',
    }),
  );
  await execute(pool, releaseFollowers(tables, { destination: 'orders', token: held?.token, keys: ['k'] }));
  expect(await rowsOf('outbox_messages')).toEqual(before);
});
