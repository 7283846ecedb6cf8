import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { afterAll, expect, inject, onTestFinished, test } from 'vitest';
import { query } from '../../local/database/database.ts';
import { startSqs } from '../../local/stand-ins/sqs.ts';
import { Rejected } from '../../shared/index.ts';
import {
  closeConnections,
  createRelay,
  inboxHandler,
  sqsConsumer,
  withTransaction,
} from '../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { sqsEvent } from '../../shared/testing/index.ts';
import { cli } from '../support/cli.ts';
import { createDatabase, type TestDatabase } from '../support/database.ts';
import { seesPlainConnectionAt } from '../support/engine/plain-connection.ts';
import { createDatabaseOn } from '../support/server.ts';
import { receiveRecords, useLocalCredentials } from '../support/topics.ts';

const read = (name: string): string => readFileSync(`docs/${name}.md`, 'utf8');
const [, copyForStaging] = read('guides/restore').split('## Copy production to staging');
const page = [read('guides/several-services'), copyForStaging, read('recipes/move-a-service')].join('\n');
const blocks = [...page.matchAll(/^```(?:sh|sql)\n(.*?)^```/gms)].map(([, code = '']) => code);
const block = (start: string): string =>
  blocks.find((code) => code.startsWith(start)) ?? `no block: ${start}`;

const server = inject('postgresUrl');
const context = { getRemainingTimeInMillis: () => 120_000 };
useLocalCredentials();
const sqs = await startSqs();
afterAll(() => sqs.stop());

function kept(database: TestDatabase): TestDatabase {
  onTestFinished(() => closeConnections().then(() => database.drop()));
  return database;
}

async function succeeds(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cli(args);
  const warns = args[0] === 'doctor' && (await seesPlainConnectionAt(args[args.indexOf('--url') + 1]));
  expect(code, stdout + stderr).toBe(warns ? 1 : 0);
  return stdout + stderr;
}

/** A service's real functions. Its destination `events` is a queue of its own. */
async function deployment(url: string, schema: string, source: string) {
  // Nothing deletes a received message, so it must stay hidden until the test ends.
  const queue = await sqs.createQueue(crypto.randomUUID(), { visibilitySeconds: 3600 });
  const settings = readSettings({
    RELAYBOX_DATABASE_URL: url,
    RELAYBOX_SCHEMA: schema,
    RELAYBOX_SOURCE: source,
    RELAYBOX_DESTINATIONS: JSON.stringify({ events: { type: 'sqs', url: queue.url } }),
    AWS_ENDPOINT_URL_SQS: sqs.endpoint,
  });
  return {
    settings,
    send: (messageType: string, payload: string, more = {}) =>
      withTransaction(({ outbox }) => outbox.add({ destination: 'events', messageType, payload, ...more }), {
        settings,
      }),
    receive: (from: string, messageType: string, id: string, partitionKey = 'A1') =>
      withTransaction(
        ({ inbox }) => inbox.add({ source: from, id, messageType, payload: id, partitionKey }),
        { settings },
      ),
    async published(): Promise<unknown[]> {
      await createRelay({ settings })({}, context);
      // A standard queue shuffles what it delivers, but keeps its messages in order until then.
      const sent = (await sqs.records(queue)).map(({ messageId }) => messageId);
      const received = await receiveRecords(sqs, queue);
      return received
        .sort((a, b) => sent.indexOf(a.messageId) - sent.indexOf(b.messageId))
        .map(({ body }) => JSON.parse(body));
    },
    async handled(messageType: string, rejected?: string): Promise<unknown[]> {
      const seen: unknown[] = [];
      await inboxHandler({ messageType, settings }, ({ payload }) => {
        if (payload === rejected) throw new Rejected('no');
        seen.push(payload);
      })({}, context);
      return seen;
    },
  };
}

/** Its workers have run, and it has a row of its own and an unfinished message in each box. */
async function production(): Promise<TestDatabase> {
  const database = kept(await createDatabase());
  await succeeds('migrate', '--url', database.url, '--schema', 'relaybox');
  await database.pool.query("CREATE TABLE orders AS SELECT 'A1' AS id");
  const live = await deployment(database.url, 'relaybox', 'production');
  await live.send('text.due', 'sent');
  await live.published();
  await live.handled('job');
  await live.send('text.due', 'of production');
  await live.receive('shop', 'job', 'of production');
  await Promise.all([closeConnections(), database.pool.end()]);
  return database;
}

async function expectSafeCopy({ url, pool }: TestDatabase): Promise<void> {
  await succeeds(...block('relaybox migrate').trim().replace('"$STAGING_URL"', url).split(' ').slice(1));
  const staging = await deployment(url, 'relaybox', 'staging');
  await staging.send('text.due', 'of staging');
  await staging.receive('shop', 'job', 'of staging');
  expect(await staging.published()).toEqual(['of staging']);
  expect(await staging.handled('job')).toEqual(['of staging']);
  expect((await pool.query('SELECT id FROM orders')).rows).toEqual([{ id: 'A1' }]);
  expect(await succeeds('doctor', '--url', url)).not.toContain('production');
}

test("a snapshot whose tables were emptied runs none of production's messages", async () => {
  const { name } = await production();
  const copy = kept(await createDatabaseOn(server, {}, name));
  await copy.pool.query(block('DO $$'));
  await expectSafeCopy(copy);
});

// The embedded server has no pg_dump, and an older one refuses it.
const dumpVersion = Number(/\d+/.exec(spawnSync('pg_dump', ['--version']).stdout?.toString() ?? ''));
const [row] = await query('postgres', server, 'SHOW server_version');
const canDump = dumpVersion >= Number.parseInt(String(row?.['server_version']), 10);

test.runIf(canDump)("a dump without Relaybox's rows runs none of production's messages", async () => {
  const [{ url }, copy] = [await production(), kept(await createDatabaseOn(server))];
  const env = { PATH: process.env['PATH'], PRODUCTION_URL: url, STAGING_URL: copy.url };
  expect(execFileSync('sh', ['-c', `(${block('pg_dump')}) 2>&1`], { env }).toString()).not.toMatch(/error/i);
  await expectSafeCopy(copy);
});

test('a service that moves to its own schema keeps its messages, their order and its duplicates', async () => {
  const { url, pool } = kept(await createDatabase());
  await succeeds('migrate', '--url', url, '--schema', 'relaybox');
  const orders = await deployment(url, 'relaybox', 'orders');
  const before = await deployment(url, 'relaybox', 'billing');
  const consumed: unknown[] = [];
  const record = sqsEvent([{ messageType: 'note', payload: 'once' }]);
  const consume = ({ settings }: typeof before) =>
    sqsConsumer(
      { consumer: 'mail', source: 'orders', settings },
      ({ payload }) => void consumed.push(payload),
    )(record, context);
  await consume(before);
  const taken = await before.send('invoice.created', 'taken');
  expect(await orders.published()).toEqual(['taken']);
  for (const id of ['done', 'failed', 'parked']) await before.receive('orders', 'order.placed', id);
  expect(await before.handled('order.placed', 'failed')).toEqual(['done']);
  await before.receive('orders', 'order.placed', 'first', 'B2');
  for (const payload of ['one', 'two']) await before.send('invoice.created', payload, { partitionKey: 'A1' });
  await before.send('payment.refused', 'tomorrow', { delaySeconds: 86_400 });
  await orders.send('order.placed', 'stays');
  await orders.receive('billing', 'invoice.created', 'stays');

  const moved = ['--url', url, '--schema', 'billing_relaybox'];
  await succeeds('migrate', ...moved);
  await pool.query(block('BEGIN;'));
  await succeeds('migrate', ...moved);

  const after = await deployment(url, 'billing_relaybox', 'billing');
  await after.send('invoice.created', 'three', { partitionKey: 'A1' });
  expect(await after.published()).toEqual(['one', 'two', 'three']);
  await succeeds('replay', taken.id, '--reason', 'taken by orders', '--yes', ...moved);
  expect(await after.published()).toEqual(['taken']);
  expect(await after.receive('orders', 'order.placed', 'done')).toMatchObject({ added: false });
  await after.receive('orders', 'order.placed', 'second', 'B2');
  expect(await after.handled('order.placed')).toEqual(['first', 'second']);
  await succeeds('requeue', '--all', '--type', 'order.placed', '--yes', ...moved);
  expect(await after.handled('order.placed')).toEqual(['failed', 'parked']);
  await consume(after);
  expect(consumed).toEqual(['once']);
  const waiting = await pool.query('SELECT payload FROM billing_relaybox.outbox_messages WHERE state = 0');
  expect(waiting.rows).toEqual([{ payload: '"tomorrow"' }]);

  expect(await orders.published()).toEqual(['stays']);
  expect(await orders.handled('invoice.created')).toEqual(['stays']);
  for (const schema of ['relaybox', 'billing_relaybox'])
    await succeeds('doctor', '--url', url, '--schema', schema);
});

test('a service that moves takes its own jobs along, also from a source that the other service uses', async () => {
  const { url, pool } = kept(await createDatabase());
  await succeeds('migrate', '--url', url, '--schema', 'relaybox');
  const before = await deployment(url, 'relaybox', 'billing');
  const reminder = { source: 'self', id: 'tomorrow' };
  const charge = (payload: string, { settings }: typeof before) =>
    withTransaction(({ inbox }) => inbox.add({ messageType: 'charge.due', jobKey: 'A1', payload }), {
      settings,
    });
  await charge('first', before);
  await withTransaction(
    ({ inbox }) => inbox.add({ ...reminder, messageType: 'reminder.due', payload: {}, delaySeconds: 86_400 }),
    { settings: before.settings },
  );
  await before.receive('self', 'invoice.created', 'stays');
  await before.handled('invoice.created');

  const byType = /`(OR \(source = .*?)`/.exec(page)?.[1];
  const moved = ['--url', url, '--schema', 'billing_relaybox'];
  await succeeds('migrate', ...moved);
  await pool.query(block('BEGIN;').replace("consumer = ''", `$& ${byType}`));
  await succeeds('migrate', ...moved);

  expect((await pool.query(block('SELECT source'))).rows).toMatchObject([
    { message_type: 'invoice.created' },
  ]);
  const after = await deployment(url, 'billing_relaybox', 'billing');
  const { settings, handled } = after;
  expect(await handled('charge.due')).toEqual(['first']);
  await charge('second', after);
  expect(await handled('charge.due')).toEqual(['second']);
  expect(await withTransaction(({ inbox }) => inbox.cancel(reminder), { settings })).toBe('cancelled');
});
