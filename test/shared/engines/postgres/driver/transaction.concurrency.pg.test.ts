import { randomUUID } from 'node:crypto';
import { Logger } from '@aws-lambda-powertools/logger';
import { SQSClient } from '@aws-sdk/client-sqs';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import {
  closeConnections,
  createIngest,
  inboxHandler,
  type MessageHandler,
  sqsConsumer,
} from '../../../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { steadyClock } from '../../../../support/clock.ts';
import { urlAs } from '../../../../support/database.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const { pool, url, drop } = await createMigratedDatabase();
const role = `limited_${randomUUID().slice(0, 8)}`;
await pool.query(`CREATE ROLE ${role} LOGIN PASSWORD 'p';
  GRANT ALL ON ALL TABLES IN SCHEMA public TO ${role}; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO ${role}`);
beforeEach(steadyClock);
beforeEach(() => pool.query('TRUNCATE inbox_messages, inbox_keys, inbox_receipts, outbox_messages'));
afterEach(closeConnections);
afterAll(async () => {
  await pool.query(`DROP OWNED BY ${role}; DROP ROLE ${role}`);
  await drop();
});

const environment = { RELAYBOX_DATABASE_URL: url, RELAYBOX_INBOX_SOURCE: 'shop' };
const settings = readSettings(environment);
const options = { messageType: 'order.placed', maxRetries: 0, settings };

function event(length: number) {
  const attribute = (stringValue: string) => ({ stringValue, dataType: 'String' });
  const Records = Array.from({ length }, (_, n) => ({
    messageId: `sqs-${n}`,
    body: '{}',
    messageAttributes: { 'relaybox-id': attribute(`${n}`), 'relaybox-type': attribute('order.placed') },
  }));
  return { Records };
}

const ingest = (count: number) => createIngest({ settings })(event(count));

/** Two messages take two locks in opposite orders, through an ORM that wraps the driver's error. */
function deadlocking() {
  const locked = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  return vi.fn<MessageHandler>(async ({ id }, { tx }) => {
    await tx.query(`SET LOCAL deadlock_timeout = 50; SELECT pg_advisory_xact_lock(${id})`);
    locked[Number(id)]?.resolve();
    await Promise.all(locked.map(({ promise }) => promise));
    await drizzle(tx).execute(sql`SELECT pg_advisory_xact_lock(${1 - Number(id)})`);
  });
}

test('a deadlock costs its victim no attempt, in a handler and in a consumer', async () => {
  await ingest(2);
  const [handle, consume] = [deadlocking(), deadlocking()];
  expect(await inboxHandler(options, handle)({})).toMatchObject({ handled: 2, failed: 0 });
  expect(await sqsConsumer({ settings }, consume)(event(2))).toEqual({ batchItemFailures: [] });
  expect([handle.mock.calls.length, consume.mock.calls.length]).toEqual([3, 3]);
});

test('a deadlock that never goes away counts after three reruns', async () => {
  await ingest(1);
  const handle = vi.fn<MessageHandler>((_, { tx }) =>
    tx.query('DO $$ BEGIN RAISE deadlock_detected; END $$'),
  );
  expect(await inboxHandler(options, handle)({})).toMatchObject({ failed: 1 });
  expect(handle).toHaveBeenCalledTimes(4);
});

test('a prepared mark that the session has lost costs no attempt', async () => {
  await ingest(3);
  const handler = inboxHandler({ ...options, parallelism: 1 }, (_, { tx }) => tx.query('DEALLOCATE ALL'));
  expect(await handler({})).toMatchObject({ handled: 3, failed: 0 });
});

describe('on a database that allows fewer connections than a function wants', () => {
  const limited = { RELAYBOX_DATABASE_URL: urlAs(url, role, 'p') };
  const slow: MessageHandler = (_, { tx }) => tx.query('SELECT pg_sleep(0.05)');
  const allow = (connections: number) => pool.query(`ALTER ROLE ${role} CONNECTION LIMIT ${connections}`);
  beforeEach(() => allow(2));

  test('a handler continues with those it has', async () => {
    await ingest(12);
    const handler = inboxHandler({ ...options, settings: readSettings(limited) }, slow);
    expect(await handler({})).toMatchObject({ handled: 12, workLeft: false });
  });

  test('so does a consumer', async () => {
    const consumer = sqsConsumer({ settings: readSettings(limited) }, slow);
    expect(await consumer(event(12))).toEqual({ batchItemFailures: [] });
    expect((await pool.query('SELECT FROM inbox_receipts')).rowCount).toBe(12);
  });

  test("statements that overlap, like a relay's read and settle, take turns", async () => {
    const database = connect({ url: limited.RELAYBOX_DATABASE_URL }, { max: 4 });
    await database.query('SELECT');
    await allow(0);
    await Promise.all([1, 2, 3].map(() => database.query('SELECT pg_sleep(0.3)'))).finally(() =>
      database.end(),
    );
  });

  test('a handler that loses its last connection wakes itself for the rest', async () => {
    using send = vi.spyOn(SQSClient.prototype, 'send').mockResolvedValue();
    await ingest(3);
    const QueueUrl = 'https://sqs.us-east-1.amazonaws.com/1/wake';
    const settings = { ...readSettings(limited), inboxWakeQueueUrls: { 'order.placed': QueueUrl } };
    const stop = new AbortController();
    const handler = inboxHandler({ ...options, settings, parallelism: 1 }, async ({ id }, { tx }) => {
      if (id === '0') return;
      await allow(0);
      // Otherwise it would wait for the database until its time is up.
      stop.abort();
      await tx.query('SELECT pg_terminate_backend(pg_backend_pid())');
    });
    await expect(handler({}, { shutdown: stop.signal })).rejects.toThrow('the database became unavailable');
    await expect.poll(() => send.mock.calls).toMatchObject([[{ input: { QueueUrl, DelaySeconds: 0 } }]]);
  });
});

test.each([
  { text: 'SET LOCAL ROLE pg_monitor' },
  { text: 'SELECT set_config($1, $2, true)', values: ['role', 'pg_monitor'] },
])('after $text, only the handler’s own statements run with that role', async (switchRole) => {
  await ingest(1);
  const handler = inboxHandler(options, async (_, { tx, outbox }) => {
    await tx.query(switchRole);
    await outbox.add({ destination: 'events', messageType: 'invoice.created', payload: {} });
    expect((await tx.query('SELECT current_user')).rows).toEqual([{ current_user: 'pg_monitor' }]);
  });
  expect(await handler({})).toMatchObject({ handled: 1 });
});

test('if a role is set where Relaybox cannot see it, the error says what to do', async () => {
  await ingest(1);
  await pool.query(
    'CREATE PROCEDURE switch() LANGUAGE plpgsql AS $$ BEGIN SET LOCAL ROLE pg_monitor; END $$',
  );
  await inboxHandler(options, (_, { tx }) => tx.query('CALL switch()'))({});
  expect((await pool.query('SELECT last_error FROM inbox_messages')).rows[0].last_error).toContain(
    'SET LOCAL ROLE NONE',
  );
});

test.each([false, true])(
  'the values in an ORM’s error are stored only on request (%s)',
  async (keepQueryValues) => {
    await ingest(1);
    const value = 'ada@example.com\n    at ada@example.com';
    await inboxHandler({ ...options, keepQueryValues }, (_, { tx }) =>
      drizzle(tx).execute(sql`SELECT ${value}::int`),
    )({});
    const stored = JSON.stringify((await pool.query('SELECT last_error, attempts FROM inbox_messages')).rows);
    expect(stored).toContain('SELECT $1::int');
    expect(stored.includes('ada@example.com')).toBe(keepQueryValues);
  },
);

test('a function warns once if it runs more at once than the stack budgeted', async () => {
  const warn = vi.spyOn(Logger.prototype, 'warn');
  const budgeted = {
    ...options,
    settings: readSettings({ ...environment, RELAYBOX_HANDLER_PARALLELISM: '2' }),
  };
  await inboxHandler(budgeted, () => undefined)({});
  const greedy = inboxHandler({ ...budgeted, parallelism: 20 }, () => undefined);
  await greedy({});
  await greedy({});
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining('budgeted'), { parallelism: 20, budgetedParallelism: 2 }],
  ]);
  warn.mockRestore();
});

test('the stack of a failed query names the handler that sent it', async () => {
  await ingest(1);
  await inboxHandler(options, async function writeInvoice(_, { tx }) {
    await tx.query('SELECT * FROM missing');
  })({});
  expect(JSON.stringify((await pool.query('SELECT attempts FROM inbox_messages')).rows)).toContain(
    'writeInvoice',
  );
});
