import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { beforeEach, expect, inject, onTestFinished, test, vi } from 'vitest';
import { postgresOutbox } from '../../../../shared/engines/postgres/index.ts';
import { withTransaction } from '../../../../shared/lambda/postgres/index.ts';
import { orms } from '../../../support/orms.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const INSERT = "INSERT INTO orders VALUES ('a')";
const SURROUNDED = expect.stringContaining('inside your own transaction');
const message = { destination: 'orders', messageType: 'order.placed', payload: 'private' };

// A copy of the test kit gives the warning once, so each test loads its own.
async function open() {
  const { testRelaybox } = await import('../../../../shared/testing/index.ts');
  const box = await testRelaybox({ url: inject('postgresUrl'), migrations: 'CREATE TABLE orders (id text)' });
  const pool = new pg.Pool({ connectionString: box.url }).on('error', () => {});
  onTestFinished(() => pool.end().then(() => box.close()));
  const produce = (work, options = {}) => withTransaction(work, { context: box.context(), ...options });
  async function inOwn(work, end = 'COMMIT') {
    const client = await pool.connect();
    await client.query('BEGIN');
    await work(client);
    await client.query(end);
    client.release();
  }
  return {
    box,
    pool,
    produce,
    inOwn,
    add: (options) => produce(({ outbox }) => outbox.add(message), options),
  };
}

let warnings: () => string[];
beforeEach(() => {
  vi.resetModules();
  warnings = watchWarnings();
});

test.each(orms.filter(({ name }) => !/bare|mapper/.test(name)))(
  'a transaction of $name around a message gets one warning, and both commit',
  async (orm) => {
    const { box, add } = await open();
    const [db, close] = await orm.open(box.url);
    for (const id of ['a', 'b']) {
      await db.transaction(async (inner) => {
        await inner.insert(id);
        await add();
      });
    }
    await close();
    expect(warnings()).toEqual([SURROUNDED]);
    expect(warnings()[0]).not.toContain('private');
    expect([await box.query('TABLE orders'), await box.added()]).toMatchObject([
      { length: 2 },
      { length: 2 },
    ]);
  },
);

test('so does a job that comes before the write, and after other waits', async () => {
  const { produce, inOwn } = await open();
  await inOwn(async (client) => {
    await sleep(1);
    await produce(({ inbox }) =>
      inbox.add({ source: 'shop', id: 'a', messageType: 'mail.due', payload: {} }),
    );
    await client.query(INSERT);
  });
  expect(warnings()).toEqual([SURROUNDED]);
});

test('both ways that the warning advises get none', async () => {
  const { box, add, inOwn } = await open();
  await inOwn((client) => client.query(INSERT).then(() => postgresOutbox().add(client, message)));
  await inOwn((client) => client.query(INSERT).then(() => add({ nested: 'separate' })));
  expect([(await box.added()).length, warnings()]).toEqual([2, []]);
});

test('code that keeps no write apart from its message gets none', async () => {
  const [{ pool, produce, add, inOwn }, other] = [await open(), await open()];
  const afterWrite = (work) => (client) => client.query(INSERT).then(() => work(client));
  await pool.query(INSERT).then(() => add());
  await add().then(() => pool.query(INSERT));
  await inOwn(afterWrite(() => {})).then(() => add());
  await inOwn((client) => client.query('SELECT pg_advisory_xact_lock(1)').then(() => add()));
  await inOwn(
    afterWrite(() => add()),
    'ROLLBACK',
  );
  await inOwn(afterWrite(() => other.add()));
  await inOwn(afterWrite(() => produce(() => {})));
  await inOwn(
    afterWrite(() => produce(({ tx, outbox }) => tx.query(INSERT).then(() => outbox.add(message)))),
  );
  await inOwn(
    afterWrite(() => produce(({ outbox }) => outbox.add(message).then(() => expect.fail())).catch(() => {})),
  );
  expect(warnings()).toEqual([]);
});

test('a request gets none for the transaction of another request', async () => {
  const { pool, add, inOwn } = await open();
  const starts = [
    (written) => written,
    (written) => written.then(() => sleep(1)),
    (written) => written.then(() => readFile(import.meta.filename)),
    (written) => written.then(() => pool.query('SELECT 1')),
  ];
  for (const start of starts) {
    const written = Promise.withResolvers();
    const added = start(written.promise).then(() => add());
    await inOwn(async (client) => {
      await client.query(INSERT);
      written.resolve();
      await added;
    });
  }
  expect(warnings()).toEqual([]);
});

test('nor do requests that start while other transactions begin', async () => {
  const { pool, add, inOwn } = await open();
  const waits = [() => sleep(1), () => readFile(import.meta.filename), () => pool.query('SELECT 1')];
  for (let round = 0; round < 10; round++) {
    const added = Promise.all(waits.map((wait) => wait().then(() => add())));
    await Promise.all([1, 2, 3].map(() => inOwn((client) => added.then(() => client.query(INSERT)))));
  }
  expect(warnings()).toEqual([]);
});

test('a transaction that makes very many promises is no longer followed, but the next one is', async () => {
  const { add, inOwn } = await open();
  async function place(promises) {
    await inOwn(async (client) => {
      await client.query(INSERT);
      for (let n = 0; n < promises; n++) await Promise.resolve();
      await add();
    });
  }
  await place(100_000);
  expect(warnings()).toEqual([]);
  await place(0);
  expect(warnings()).toEqual([SURROUNDED]);
});
