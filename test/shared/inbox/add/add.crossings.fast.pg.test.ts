/** Keyed jobs beside isolation levels, replays, lists, catalogues and rates. */
import pg from 'pg';
import { afterAll, beforeEach, expect, inject, onTestFinished, test } from 'vitest';
import * as z from 'zod';
import { connect as connectTo } from '../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../shared/engines/postgres/inbox/store.ts';
import { postgresInbox } from '../../../../shared/engines/postgres/index.ts';
import { addToInbox } from '../../../../shared/inbox/add/add.ts';
import { defineMessages, Rejected } from '../../../../shared/index.ts';
import {
  inboxBatchHandler,
  inboxHandler,
  type Tools,
  withTransaction,
} from '../../../../shared/lambda/postgres/index.ts';
import { testRelaybox, testTools } from '../../../../shared/testing/index.ts';
import { cli } from '../../../support/cli.ts';
import { claimRequest } from '../../../support/inbox-rows.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
beforeEach(() => box.reset());
afterAll(() => box.close());

const key = { messageType: 'renew', jobKey: 's1' };
const request: typeof withTransaction = (work) => withTransaction(work, { context: box.context() });

async function connect(): Promise<pg.Client> {
  const client = new pg.Client(box.url);
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

test.each(
  ['REPEATABLE READ', 'SERIALIZABLE'].flatMap((level) =>
    (['add', 'cancel'] as const).flatMap((change) =>
      [false, true].map((batched) => ({ level, change, batched })),
    ),
  ),
)(
  'a job at $level runs once, although its key gets $change meanwhile (batch: $batched)',
  async ({ level, change, batched }) => {
    const [other, inbox] = [await connect(), postgresInbox()];
    let calls = 0;
    async function handle(_: unknown, { tx }: Tools): Promise<void> {
      calls++;
      await tx.query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
      await tx.query('SELECT 1');
      await other.query(`BEGIN ISOLATION LEVEL ${level}`);
      await inbox[change](other, { ...key, payload: 2, delaySeconds: 60 });
      await other.query('COMMIT');
    }
    const handler = (batched ? inboxBatchHandler : inboxHandler)({ messageType: 'renew' }, handle);
    await request(({ inbox }) =>
      inbox.add((batched ? ['s1', 's2'] : ['s1']).map((jobKey) => ({ ...key, jobKey, payload: 1 }))),
    );
    await box.runUntilIdle({ handlers: [handler] });
    expect([calls, (await box.received())[0].outcome]).toEqual([1, 'processed']);
    expect(await box.query('SELECT partition_key, lock_token FROM inbox_keys')).toEqual(
      change === 'add' ? [{ partition_key: 's1', lock_token: null }] : [],
    );
  },
);

test.each([
  ['a keyed job', { jobKey: 's1' }],
  ['an ordered message', { partitionKey: 'p' }],
  ['a plain message', {}],
])('the onFailed of %s commits at SERIALIZABLE, beside an add at that level', async (_, more) => {
  const [other, message] = [await connect(), { messageType: 'renew', ...more }];
  let calls = 0;
  async function onFailed(_: unknown, { tx }: Tools): Promise<void> {
    calls++;
    await tx.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
    await tx.query('SELECT 1');
    await other.query('BEGIN ISOLATION LEVEL SERIALIZABLE');
    await postgresInbox().add(other, { ...message, payload: 'next' });
    await other.query('COMMIT');
  }
  const handler = inboxHandler({ messageType: 'renew', onFailed }, ({ payload }) => {
    if (payload === 'bad') throw new Rejected('no');
  });
  await request(({ inbox }) => inbox.add({ ...message, payload: 'bad' }));
  // The planner then knows that the tables are small, and would rather scan them.
  await box.query('ANALYZE');
  await box.runUntilIdle({ handlers: [handler] });
  expect([calls, (await box.received())[0].outcome]).toEqual([1, 'failed']);
});

test('a failure under its key is planned without scans too, because onFailed may reuse that plan', async () => {
  const database = connectTo({ url: box.url }, { max: 1 });
  onTestFinished(() => database.end());
  const store = postgresInboxStore(database);
  await request(({ inbox }) => inbox.add({ messageType: 'renew', jobKey: 's1', payload: {} }));
  await box.query('ANALYZE');
  const [message] = (await store.claim(claimRequest({ messageType: 'renew' }))).messages;
  await store.markFailed([{ message, reason: 'no', retryInSeconds: 0 }], { onFailedKey: 'block' });

  const kept = "SELECT name FROM pg_prepared_statements WHERE statement ~ 'f[.]final_attempt'";
  const [{ name }] = (await database.query(kept)).rows;
  // On another path, the server would plan it again.
  await database.query('SET plan_cache_mode = force_generic_plan; SET search_path = pg_catalog, pg_temp');
  const { rows } = await database.query(`EXPLAIN EXECUTE "${name}"(NULL, NULL)`);
  expect(JSON.stringify(rows)).not.toContain('Seq Scan');
});

test('a replay corrects its own job, and spares that of a message which arrived with it, but later', async () => {
  let version = 1;
  const booked = inboxHandler<string>({ messageType: 'booked' }, ({ payload }, { inbox }) =>
    inbox.add({ ...key, payload: `${payload} ${version}`, delaySeconds: 60 }),
  );
  const message = (id: string) => ({ id, messageType: 'booked', partitionKey: 'b', payload: id });
  await request(({ inbox }) => inbox.add([message('z'), message('a')]));
  await box.runUntilIdle({ handlers: [booked] });
  version = 2;
  const waiting = [];
  for (const { id } of await box.query(
    "SELECT id FROM inbox_messages WHERE message_type = 'booked' ORDER BY sequence",
  )) {
    await cli(['replay', String(id), '--reason', 'a fix', '--yes', '--url', box.url]);
    await box.runUntilIdle({ handlers: [booked] });
    waiting.push(...(await box.received('renew')).map(({ payload }) => payload));
  }
  expect(waiting).toEqual(['a 1', 'a 2']);
});

const replayAll = (type: string) =>
  cli(['replay', '--all', '--type', type, '--since', '1h', '--reason', 'a fix', '--yes', '--url', box.url]);
const waitingJobs = async () => (await box.received('renew')).map(({ payload }) => payload).sort();

test("a batch's replay corrects its own jobs, and spares that of a message which came between its own", async () => {
  let version = 1;
  const job = (jobKey: string, payload: string) => ({ ...key, jobKey, payload, delaySeconds: 60 });
  const booked = inboxBatchHandler<string>({ messageType: 'booked' }, (all, { inbox }) =>
    inbox.add(all.map(({ payload }) => job(payload, `${payload} ${version}`))),
  );
  const moved = inboxHandler({ messageType: 'moved' }, (_, { inbox }) => inbox.add(job('a', 'a moved')));
  for (const [messageType, payload] of [
    ['booked', 'a'],
    ['moved', 'a'],
    ['booked', 'b'],
    ['booked', 'c'],
  ])
    await request(({ inbox }) => inbox.add({ messageType, payload }));
  await box.runUntilIdle({ handlers: [booked, moved] });
  version = 2;
  await replayAll('booked');
  await box.runUntilIdle({ handlers: [booked] });
  expect(await waitingJobs()).toEqual(['a moved', 'b 2', 'c 2']);
});

test('a replay spares the job of a message that arrived before its own, but ran after it', async () => {
  const handler = inboxHandler({
    paid: { handle: (_, { inbox }) => inbox.cancel(key) },
    'trial.ends': { handle: (_, { inbox }) => inbox.add({ ...key, payload: 'April', delaySeconds: 60 }) },
  });
  await request(({ inbox }) => inbox.add({ messageType: 'trial.ends', payload: {}, delaySeconds: 86_400 }));
  await box.deliver(handler, 'paid', {});
  await box.advance('1d');
  await box.runUntilIdle({ handlers: [handler] });
  await replayAll('paid');
  await box.runUntilIdle({ handlers: [handler] });
  expect(await waitingJobs()).toEqual(['April']);
});

test('a list that repeats a key sends one row for it, whatever its times', async () => {
  const sent: unknown[] = [];
  const jobs = Array.from({ length: 1_000 }, (_, n) => ({
    ...key,
    payload: n,
    postpone: false,
    delaySeconds: 60 + n,
  }));
  await addToInbox(async (rows) => rows.map((row) => sent.push(row) > 0), jobs, {});
  expect(sent).toMatchObject([{ payload: '999', delaySeconds: 60, keepsTime: true }]);
});

test("jobKey: undefined leaves an outbox message its catalogue's key", async () => {
  const messages = defineMessages({
    placed: { destination: 'orders', schema: z.string(), partitionKey: (id) => id },
  });
  const { outbox, added } = testTools({ messages });
  await outbox.add({ messageType: 'placed', payload: 'A1', ...{ jobKey: undefined } });
  expect(added()).toMatchObject([{ partitionKey: 'A1' }]);
});

test('get works in a read-only transaction or in none, does not wait for a change, and counts as no write', async () => {
  const [writer, reader, inbox] = [await connect(), await connect(), postgresInbox()];
  const { id } = await request(({ inbox }) => inbox.add({ ...key, payload: 1 }));
  await writer.query('BEGIN');
  await inbox.add(writer, { ...key, payload: 2 });
  expect(await inbox.get(reader, key)).toMatchObject({ id });
  await reader.query('BEGIN READ ONLY');
  expect(await inbox.get(reader, key)).toMatchObject({ id });
  expect(await request(({ inbox }) => inbox.get(key).then(() => ({ statusCode: 503 })))).toEqual({
    statusCode: 503,
  });
});

test('a test skips the short waits of a rate, and brings no delay closer', async () => {
  const handler = inboxHandler({ messageType: 'renew', rate: { max: 1, perSeconds: 2 } }, () => {});
  const jobs = Array.from({ length: 200 }, () => ({ messageType: 'renew', payload: 1 }));
  await request(({ inbox }) => inbox.add([...jobs, { ...key, payload: 2, delaySeconds: 390 }]));
  await box.runUntilIdle({ handlers: [handler] });
  expect((await box.received()).filter(({ outcome }) => outcome !== 'processed')).toMatchObject([key]);
});

test('testTools keeps the earlier time, and finds and cancels a keyed job by its id', async () => {
  const { inbox } = testTools();
  const sendAt = new Date(Date.now() + 3_600_000);
  await inbox.add({ ...key, payload: 1, sendAt });
  const { id } = await inbox.add({ ...key, payload: 2, delaySeconds: 86_400, postpone: false });
  expect(await inbox.get([key, { id }])).toEqual(
    Array(2).fill({
      id,
      state: 'waiting',
      attempts: 0,
      dueAt: expect.toSatisfy((at: Date) => Math.abs(+at - +sendAt) < 600_000),
    }),
  );
  expect([await inbox.cancel({ id }), await inbox.get(key)]).toEqual(['cancelled', undefined]);
});
