import middy from '@middy/core';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import { Hono } from 'hono';
import knex from 'knex';
import { Kysely, PostgresDialect } from 'kysely';
import { afterAll, afterEach, beforeEach, describe, expect, inject, test, vi } from 'vitest';
import { testRelaybox } from '../../../../shared/testing/index.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const box = await testRelaybox({ url: inject('postgresUrl'), migrations: 'CREATE TABLE orders (id text)' });
afterAll(() => box.close());

// A copy of Relaybox gives each warning once, so each test loads its own.
let relaybox: typeof import('../../../../shared/lambda/postgres/index.ts');
let warnings: () => string[];
beforeEach(async () => {
  vi.resetModules();
  relaybox = await import('../../../../shared/lambda/postgres/index.ts');
  warnings = watchWarnings();
  await box.reset();
  await box.query('TRUNCATE orders');
});
afterEach(() => relaybox.closeConnections());

const INSERT = "INSERT INTO orders VALUES ('a')";
const FAILURE = expect.stringContaining('although your code returned a failure');
const BUILDER = expect.stringContaining('does not run the query builder');
const message = { destination: 'orders', messageType: 'order.placed', payload: {} };
const job = { source: 'shop', id: 'a', messageType: 'mail.due', payload: {}, delaySeconds: 600 };

const produce = (work) => relaybox.withTransaction(work, { context: box.context() });
const behindMiddy = (work, options = {}) =>
  middy()
    .use(relaybox.transactional(options))
    .handler((_, context) => work(context.relaybox))({}, box.context());
const writeAndReturn =
  (result) =>
  async ({ tx }) => {
    await tx.query(INSERT);
    return result;
  };
const orders = async () => (await box.query('TABLE orders')).length;

describe('a result after a write', () => {
  test.each([
    ['a statusCode of 500', { statusCode: 500, body: 'private' }],
    ['a statusCode as text', { statusCode: '503' }],
    ['a status of 500', { status: 500, body: 'private' }],
    ['a failed Response', new Response('private', { status: 502 })],
    ['an error', new Error('private')],
    ['an object with an error', { id: 1, error: new TypeError('private') }],
  ])('%s commits, with one warning that holds no data', async (_, result) => {
    for (const _ of [1, 2]) expect(await produce(writeAndReturn(result))).toBe(result);
    expect([await orders(), warnings()]).toEqual([2, [FAILURE]]);
    expect(warnings()[0]).not.toContain('private');
  });

  test('a refusal, a row and other data get no warning', async () => {
    const results = [
      undefined,
      500,
      { statusCode: 499 },
      new Response(null, { status: 402 }),
      { ok: false, reason: 'declined' },
      { data: null, error: { code: 'declined' } },
      { id: 7, statusCode: 503 },
      { url: 'https://example.com', status: 503 },
      { status: 1000 },
      [{ statusCode: 500 }],
      () => undefined,
    ];
    for (const result of results) await produce(writeAndReturn(result));
    expect([await orders(), warnings()]).toEqual([results.length, []]);
  });

  test('no getter runs, because that of a lazy relation would send a query', async () => {
    const get = vi.fn(() => 500);
    const entity = Object.defineProperties({}, { error: { get }, status: { get }, statusCode: { get } });
    await produce(writeAndReturn(entity));
    expect([get.mock.calls, warnings()]).toEqual([[], []]);
  });

  test('a result that cannot be read does not hide the commit', async () => {
    const refuse = () => expect.unreachable();
    const strict = new Proxy(
      {},
      { get: (_, key) => (key === 'then' ? undefined : refuse()), getPrototypeOf: refuse },
    );
    for (const result of [strict, [strict]])
      expect((await produce(writeAndReturn(result))) === result).toBe(true);
    expect([await orders(), warnings()]).toEqual([2, []]);
  });

  test("Hono's answer to an error is named, and a route that lets the error through is not", async () => {
    const work = (fail) => async (tools) => {
      await tools.tx.query(INSERT);
      return await Promise.reject(new Error('down')).catch(fail);
    };
    const app = new Hono()
      .get('/outside', (c) => produce(work(undefined)).catch(() => c.json({}, 500)))
      .get('/inside', (c) => produce(work(() => c.json({}, 500))));
    expect([(await app.request('/outside')).status, await orders(), warnings()]).toEqual([500, 0, []]);
    expect([(await app.request('/inside')).status, await orders(), warnings()]).toEqual([500, 1, [FAILURE]]);
  });

  test('a failure that is built after withTransaction keeps the writes without a warning', async () => {
    const response = await produce(writeAndReturn('down')).then(() => ({ statusCode: 503 }));
    expect([response, await orders(), warnings()]).toEqual([{ statusCode: 503 }, 1, []]);
  });
});

describe('a status of 500', () => {
  const send =
    (...texts) =>
    async ({ tx }) => {
      for (const text of texts) await tx.query(text);
    };
  const failAfter = (work) =>
    produce(async (tools) => {
      await work(tools);
      return { statusCode: 500 };
    });

  test.each([
    ['a message', ({ outbox }) => outbox.add(message)],
    ['a job', ({ inbox }) => inbox.add({ ...job, id: 'b' })],
    ['a cancelled job', ({ inbox }) => inbox.cancel({ source: 'shop', id: 'a' })],
    ['a cancelled message', ({ outbox }, id) => outbox.cancel(id)],
    ['a write before a nested rollback', send(INSERT, 'BEGIN', INSERT, 'ROLLBACK')],
    ['a nested commit before a nested rollback', send('BEGIN', INSERT, 'COMMIT', 'BEGIN', 'ROLLBACK')],
  ])('after %s gets the warning', async (_, work) => {
    await produce(({ inbox }) => inbox.add(job));
    const { id } = await produce(({ outbox }) => outbox.add({ ...message, delaySeconds: 600 }));
    await failAfter((tools) => work(tools, id));
    expect(warnings()).toEqual([FAILURE]);
  });

  test('gets none if no row has changed', async () => {
    const known = { ...message, id: crypto.randomUUID() };
    await produce(({ tx, inbox, outbox }) =>
      Promise.all([tx.query(INSERT), inbox.add(job), outbox.add(known)]),
    );
    const works = [
      send(),
      send('SELECT * FROM orders FOR UPDATE', 'DELETE FROM orders WHERE false'),
      send('BEGIN', INSERT, 'ROLLBACK'),
      send('BEGIN', INSERT, 'BEGIN', 'COMMIT', 'BEGIN', 'ROLLBACK', 'ROLLBACK'),
      send('SAVEPOINT a', INSERT, 'SAVEPOINT b', 'ROLLBACK TO a', INSERT, 'SAVEPOINT c', 'ROLLBACK TO a'),
      ({ outbox }) => outbox.add(known),
      ({ outbox }) => outbox.cancel(known.id),
      ({ inbox }) => inbox.add(job),
      ({ inbox }) => inbox.cancel({ source: 'shop', id: 'unknown' }),
    ];
    for (const work of works) await failAfter(work);
    expect([await orders(), warnings()]).toEqual([1, []]);
  });

  test('gets none for the writes of parallel calls', async () => {
    const calls = Array.from({ length: 12 }, (_, n) =>
      n % 2 ? produce(send(INSERT)) : failAfter(send('SELECT 1')),
    );
    await Promise.all(calls);
    expect([await orders(), warnings()]).toEqual([6, []]);
  });
});

describe('transactional()', () => {
  const failed = writeAndReturn(new Response(null, { status: 500 }));

  test('names a failed Response that commits, but not a statusCode that it rolls back', async () => {
    await behindMiddy(writeAndReturn({ statusCode: 500 }));
    expect([await orders(), warnings()]).toEqual([0, []]);
    await behindMiddy(failed);
    expect([await orders(), warnings()]).toEqual([1, [FAILURE]]);
    expect(warnings()[0]).toMatch(/^transactional\(\).*rollbackOn/);
  });

  test('leaves the decision to rollbackOn', async () => {
    await behindMiddy(failed, { rollbackOn: ({ status }) => status >= 500 });
    await behindMiddy(failed, { rollbackOn: () => false });
    expect([await orders(), warnings()]).toEqual([1, []]);
  });
});

describe('a returned query builder', () => {
  const table = pgTable('orders', { id: text() });
  const inserts = {
    Kysely: (pool) =>
      new Kysely({ dialect: new PostgresDialect({ pool }) }).insertInto('orders').values({ id: 'a' }),
    Drizzle: (pool) => drizzle({ client: pool }).insert(table).values({ id: 'a' }),
    Knex: (pool) => knex({ client: 'pg', version: '15', connectionPool: pool })('orders').insert({ id: 'a' }),
  };
  const insert = (orm, { tx }) => inserts[orm](relaybox.asPool(tx));

  test.each([
    ['withTransaction', produce],
    ['transactional()', behindMiddy],
    ['transactional() with rollbackOn', (work) => behindMiddy(work, { rollbackOn: () => false })],
  ])('of Kysely is named by %s', async (_, run) => {
    for (const _ of [1, 2]) await run((tools) => insert('Kysely', tools));
    expect([await orders(), warnings()]).toEqual([0, [BUILDER]]);
  });

  test.each(Object.keys(inserts))('of %s is named in a list', async (orm) => {
    await produce((tools) => [insert(orm, tools)]);
    expect([await orders(), warnings()]).toEqual([0, [BUILDER]]);
  });

  test('that runs gets no warning', async () => {
    await produce((tools) => insert('Kysely', tools).execute());
    for (const orm of ['Drizzle', 'Knex']) {
      await produce((tools) => insert(orm, tools));
      await produce((tools) => Promise.all([insert(orm, tools)]));
    }
    expect([await orders(), warnings()]).toEqual([5, []]);
  });
});

test("a result's keys are not listed, because a file has one for each byte", async () => {
  const ownKeys = vi.fn(Reflect.ownKeys);
  await produce(writeAndReturn(new Proxy([1, 2], { ownKeys })));
  expect(ownKeys).not.toHaveBeenCalled();
});
