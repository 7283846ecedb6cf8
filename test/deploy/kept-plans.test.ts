/** The tests of prepared statements are skipped unless PgBouncer is 1.26 or later. */
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  closeConnections,
  createIngest,
  createRelay,
  inboxHandler,
  withTransaction,
} from '../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { sqsEvent } from '../../shared/testing/events.ts';
import { nullPublisher } from '../bench/contenders/relay.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import { tcpProxy } from '../support/tcp-proxy.ts';
import { hasPgBouncer, type PlainPooler, startPlainPgBouncer } from './pgbouncer.ts';

const WAKE = { Records: [{ eventSource: 'aws:sqs', messageId: '1', body: '{}' }] };

/** A producer, ingest, a handler and a relay behind PgBouncers in a row. Each number is a `max_prepared_statements`, the server's neighbour first. */
async function setUp(...rooms: number[]) {
  const db = await createMigratedDatabase();
  onTestFinished(() => db.drop());
  await db.pool.query('CREATE TABLE effects (id text)');
  const poolers: PlainPooler[] = [];
  const front = () => poolers.at(-1)?.url ?? db.url;
  for (const room of rooms) {
    const pooler = await startPlainPgBouncer(front(), {
      max_prepared_statements: room,
      server_round_robin: 1,
    });
    onTestFinished(pooler.stop);
    poolers.push(pooler);
  }
  let named = 0;
  const proxy = await tcpProxy(front(), undefined, (request) => {
    if (/relaybox_[0-9a-f]{16}_0/.test(request.toString('latin1'))) named++;
    return request;
  });
  onTestFinished(() => closeConnections().finally(() => proxy.close()));

  const settings = readSettings({
    RELAYBOX_DATABASE_URL: `${proxy.url}?pgbouncer=true`,
    RELAYBOX_INBOX_SOURCE: 'shop',
  });
  const ingest = createIngest({ settings });
  let sent = 0;
  const send: typeof nullPublisher.send = (entries, ...rest) => {
    sent += entries.length;
    return nullPublisher.send(entries, ...rest);
  };
  const relay = createRelay({ settings, destinations: new Map([['orders', { ...nullPublisher, send }]]) });
  const handler = inboxHandler({ settings, messageType: 't' }, async ({ id }, { tx }) => {
    await tx.query('INSERT INTO effects VALUES ($1)', [id]);
  });
  let added = 0;

  /** Carries ten messages through each box and through ingest, and checks them. Returns how many requests had a name. */
  async function traffic(): Promise<number> {
    named = 0;
    for (let n = 0; n < 10; n++) {
      await withTransaction(
        async ({ inbox, outbox }) => {
          await inbox.add({ source: 'shop', id: String(added++), messageType: 't', payload: {} });
          await outbox.add({ destination: 'orders', messageType: 't', payload: {} });
        },
        { settings },
      );
      await ingest(sqsEvent({ messageType: 't', payload: {}, partitionKey: 'k' }));
      await Promise.all([handler(WAKE), relay(WAKE)]);
    }
    const { rows } = await db.pool.query(`
      SELECT count(*)::int AS effects, count(DISTINCT id)::int AS messages,
        (SELECT sum(retry_count + lost_leases) FROM inbox_messages)::int + (SELECT sum(retry_count) FROM outbox_messages)::int AS retries
      FROM effects`);
    expect({ ...rows[0], sent }).toEqual({
      effects: 2 * added,
      messages: 2 * added,
      sent: added,
      retries: 0,
    });
    return named;
  }
  return { db, poolers, traffic };
}

describe.runIf(hasPgBouncer('1.26'))(
  'behind PgBouncer 1.26 or later, no name costs a message or an attempt',
  () => {
    test.each([[[200]], [[200, 200]]])('when a reload switches the setting off: %j', async (rooms) => {
      const { poolers, traffic } = await setUp(...rooms);
      expect(await traffic()).toBeGreaterThan(20);
      await Promise.all([traffic(), poolers.at(-1)?.reload({ max_prepared_statements: 0 })]);
      await traffic();
      expect(await traffic()).toBe(0);
    });

    test.each([[[0, 200]], [[200, 0]]])('when one of two poolers has no room: %j', async (rooms) => {
      const { traffic } = await setUp(...rooms);
      expect(await traffic()).toBe(0);
    });

    test('when a column changes, and new pools use names again after RECONNECT', async () => {
      const { db, poolers, traffic } = await setUp(200);
      await traffic();
      for (const table of ['inbox_messages', 'outbox_messages'])
        await db.pool.query(`ALTER TABLE ${table} ALTER correlation_id TYPE text`);
      await traffic();
      expect(await traffic()).toBe(0);

      await poolers[0]?.command('RECONNECT');
      await closeConnections();
      await traffic();
      expect(await traffic()).toBeGreaterThan(20);
    });
  },
);
