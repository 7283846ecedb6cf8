import { afterAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { postgresInbox } from '../../../../../shared/engines/postgres/index.ts';
import type { NewInboxRow } from '../../../../../shared/inbox/store/store.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { tcpProxy, withFalseProcessId } from '../../../../support/tcp-proxy.ts';
import { until } from '../../../../support/until.ts';

const db = await createMigratedDatabase();
afterAll(() => db.drop());
beforeEach(() => db.pool.query('TRUNCATE inbox_messages, inbox_keys'));

const OWN_ROUTES = ['directly', 'behind a pooler', 'behind a proxy'] as const;
const ROUTES = [...OWN_ROUTES, "on the application's own Database"] as const;
const READY_FOR_QUERY = 'Z\0\0\0\x05';
const keyed = (partitionKey: string): NewInboxRow => inboxRow({ partitionKey });

/** A store whose connection is open, behind a proxy that counts round trips. */
async function storeFor(route: (typeof ROUTES)[number]) {
  const wire = { trips: 0 };
  const proxy = await tcpProxy(db.url, (answer) => {
    wire.trips += answer.toString('latin1').split(READY_FOR_QUERY).length - 1;
    return route === 'behind a pooler' ? withFalseProcessId(answer) : answer;
  });
  const url = route === 'behind a proxy' ? `${proxy.url}?pgbouncer=true` : proxy.url;
  const database = connect({ url }, { max: 1, trustedMs: LONG_MS, connectTimeoutMs: LONG_MS });
  onTestFinished(() => database.end().finally(() => proxy.close()));
  const wrapper = { query: database.query.bind(database), begin: database.begin.bind(database) };
  const store = postgresInboxStore(route === "on the application's own Database" ? wrapper : database);
  await database.query('SELECT 1');
  return { store, database, proxy, wire };
}

/** Each key with the id of the message that it points at, oldest first. */
async function heads(): Promise<unknown[]> {
  const { rows } = await db.pool.query({
    text: `SELECT k.partition_key, i.external_message_id FROM inbox_keys AS k
      LEFT JOIN inbox_messages AS i ON i.sequence = k.head_sequence ORDER BY k.head_sequence`,
    rowMode: 'array',
  });
  return rows;
}

const headAt = ({ partitionKey, externalMessageId }: NewInboxRow) => [partitionKey, externalMessageId];

async function createTrigger(event: string, statement: string, when = 'true'): Promise<void> {
  await db.pool.query(`
    CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${statement}; RETURN NULL; END $$;
    CREATE TRIGGER watch AFTER ${event} FOR EACH ROW WHEN (${when}) EXECUTE FUNCTION watch()`);
  onTestFinished(async () => void (await db.pool.query('DROP FUNCTION watch CASCADE')));
}

/** Runs SQL for each change of a key, and returns the function that reads its distinct results. */
async function noteOnKeys(expression: string): Promise<() => Promise<string[]>> {
  await db.pool.query('CREATE TABLE notes (note text)');
  onTestFinished(async () => void (await db.pool.query('DROP TABLE notes')));
  await createTrigger('INSERT OR UPDATE OR DELETE ON inbox_keys', `INSERT INTO notes VALUES (${expression})`);
  return async () =>
    (await db.pool.query('SELECT DISTINCT note FROM notes ORDER BY 1')).rows.map(({ note }) => note);
}

/** The application's transaction, which adds jobs. */
async function beginAdding() {
  const client = await db.pool.connect();
  onTestFinished(() => client.release(true));
  // The server then ends ingest's side of a deadlock.
  await client.query("BEGIN; SET LOCAL deadlock_timeout = '1h'");
  return {
    add: (id: string, partitionKey: string) =>
      postgresInbox().add(client, {
        source: 'shop',
        id,
        messageType: 'order.placed',
        payload: {},
        partitionKey,
      }),
    commit: () => client.query('COMMIT'),
  };
}

async function untilWaiting(sessions: number): Promise<void> {
  const waiting =
    "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
  await until(
    () => db.pool.query(waiting),
    ({ rowCount }) => rowCount === sessions,
  );
}

describe.each(OWN_ROUTES)('%s', (route) => {
  test('a batch with keys takes one round trip, even with a duplicate', async () => {
    const { store, wire } = await storeFor(route);
    const known = keyed('old');
    await store.ingest([known]);
    wire.trips = 0;

    const results = await store.ingest([keyed('a'), keyed('a'), known, inboxRow(), keyed('b')]);

    expect(results.map(({ added }) => added)).toEqual([true, true, false, true, true]);
    expect(wire.trips).toBe(1);
  });

  test('a batch whose answer is lost keeps no key locked, and is a duplicate next time', async () => {
    const { store, proxy } = await storeFor(route);
    const [first, second] = [keyed('a'), keyed('b')];
    proxy.silence();
    const outcome = store.ingest([first, second]).catch((error: unknown) => error);
    await until(heads, (found) => found.length === 2);
    await db.pool.query('SELECT FROM inbox_keys FOR UPDATE NOWAIT');
    proxy.dropOldest();

    expect(await outcome).toMatchObject({ name: 'DatabaseUnavailable' });
    expect(await store.ingest([first, second])).toMatchObject([{ added: false }, { added: false }]);
    expect(await heads()).toEqual([first, second].map(headAt));
  });
});

describe.each(ROUTES)('%s', (route) => {
  test('each key points at its first stored message, and a repeat leaves no key', async () => {
    const { store } = await storeFor(route);
    const [known, quoted, wide] = [keyed('NULL'), keyed('a"b\\c,{d}'), keyed('é😀')];
    await store.ingest([known]);

    await store.ingest([
      { ...known, partitionKey: 'repeats a stored row' },
      quoted,
      { ...quoted, partitionKey: 'repeats a row of its batch' },
      wide,
      keyed('é😀'),
      keyed('NULL'),
    ]);

    expect(await heads()).toEqual([known, quoted, wide].map(headAt));
  });

  test('a refused row undoes the keys of its batch, and the other half is stored next', async () => {
    const { store } = await storeFor(route);
    await createTrigger('INSERT ON inbox_messages', "RAISE 'no such tenant'", "NEW.partition_key = 'b'");
    const good = keyed('a');

    await expect(store.ingest([good, keyed('b')])).rejects.toThrow('no such tenant');
    expect(await heads()).toEqual([]);

    await store.ingest([good]);
    expect(await heads()).toEqual([headAt(good)]);
  });

  test('a lock that fails on its first use leaves the pool usable', async () => {
    const { store } = await storeFor(route);
    await createTrigger('INSERT ON inbox_keys', "RAISE 'no such tenant'", "NEW.partition_key = 'b'");

    await expect(store.ingest([keyed('b')])).rejects.toThrow('no such tenant');

    expect(await store.ingest([keyed('a')])).toMatchObject([{ added: true }]);
  });

  test('the wait for a key has a limit', async () => {
    const { store } = await storeFor(route);
    const notes = await noteOnKeys("current_setting('lock_timeout')");
    await store.ingest([keyed('a')]);
    expect(await notes()).toEqual([expect.stringMatching(/^1\d(?:s|\d{3}ms)$/)]);
  });

  test('a batch that has waited for inbox.add sees its job, and follows it', async () => {
    const { store } = await storeFor(route);
    const application = await beginAdding();
    await application.add('job', 'a');
    const next = keyed('a');
    const stored = store.ingest([inboxRow({ externalMessageId: 'job', partitionKey: 'a' }), next]);
    await untilWaiting(1);
    await application.add('second job', 'a');
    await application.commit();

    expect(await stored).toMatchObject([{ added: false }, { added: true }]);
    const { rows } = await db.pool.query(
      'SELECT external_message_id AS id FROM inbox_messages ORDER BY sequence',
    );
    expect(rows.map(({ id }) => id)).toEqual(['job', 'second job', next.externalMessageId]);
    expect(await heads()).toEqual([['a', 'job']]);
  });

  test('a batch that deadlocks with inbox.add runs again', async () => {
    const { store } = await storeFor(route);
    const [bystander, application] = [await beginAdding(), await beginAdding()];
    await bystander.add('first of b', 'b');
    await application.add('first of c', 'c');
    const stored = store.ingest([keyed('a'), keyed('b'), keyed('c')]);
    await untilWaiting(1);
    const added = application.add('first of a', 'a');
    await untilWaiting(2);

    // Ingest holds `a`, and now comes to wait for `c`.
    await bystander.commit();
    await added;
    await application.commit();

    expect(await stored).toMatchObject([{ added: true }, { added: true }, { added: true }]);
    expect((await heads()).sort()).toEqual(['a', 'b', 'c'].map((key) => [key, `first of ${key}`]));
  });

  test('a trigger on the keys finds its tables', async () => {
    const { store } = await storeFor(route);
    const notes = await noteOnKeys('TG_OP');
    const row = keyed('a');
    await store.ingest([row, { ...row, partitionKey: 'b' }]);
    expect(await notes()).toEqual(['DELETE', 'INSERT', 'UPDATE']);
  });
});

test.each(OWN_ROUTES)("%s, the lock uses no function or type from the login's search path", async (route) => {
  await db.pool.query(`
    CREATE SCHEMA first;
    CREATE DOMAIN first.text AS pg_catalog.text CHECK (false);
    CREATE DOMAIN first.json AS pg_catalog.json CHECK (false);
    CREATE FUNCTION first.json_to_recordset(pg_catalog.json) RETURNS SETOF record LANGUAGE plpgsql AS $$ BEGIN RAISE 'not ours'; END $$`);
  onTestFinished(async () => void (await db.pool.query('DROP SCHEMA first CASCADE')));
  const { store, database } = await storeFor(route);
  await database.query('SET search_path = first, pg_catalog');
  expect(await store.ingest([keyed('a')])).toMatchObject([{ added: true }]);
});
