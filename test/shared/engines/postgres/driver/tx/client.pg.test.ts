import { randomUUID } from 'node:crypto';
import { text as readAll } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { Kysely, PostgresDialect, sql } from 'kysely';
import pg from 'pg';
import Cursor from 'pg-cursor';
import QueryStream from 'pg-query-stream';
import { afterAll, describe, expect, test, vi } from 'vitest';
import {
  asPool,
  closeConnections,
  createIngest,
  inboxHandler,
} from '../../../../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../../../../shared/lambda/settings/environment.ts';
import { sqsEvent } from '../../../../../../shared/testing/events.ts';
import { entries } from '../../../../../support/entries.ts';
import { createMigratedDatabase } from '../../../../../support/migrated.ts';

const db = await createMigratedDatabase();
afterAll(() => closeConnections().then(db.drop));

const NUMBERS = 'SELECT generate_series(1, 500)::bigint AS n';

describe.each(entries(db.url))('tx of $name', ({ run }) => {
  test('takes a query whose text is a getter, and one with its own callback', async () => {
    class Template {
      values = [7];
      get text() {
        return 'SELECT $1::int AS n';
      }
    }
    const committed = await run(async ({ tx }) => {
      for (const client of [tx, asPool(tx)])
        expect((await client.query(new Template())).rows).toEqual([{ n: 7 }]);
      const result = await new Promise((done) =>
        tx.query({ text: 'SELECT 1', callback: (_, rows) => done(rows) }),
      );
      expect(result).toMatchObject({ rowCount: 1 });
    });
    expect(committed).toBe(true);
  });

  test.each(['first', 'second'])(
    'runs a named statement again after pg could not convert its %s value',
    async (which) => {
      const statement = { name: randomUUID(), text: 'SELECT $1::jsonb AS body' };
      const seen = [];
      for (const _ of ['this transaction', 'the next']) {
        await run(async ({ tx }) => {
          if (which === 'second') await tx.query(statement, [{ n: 0 }]);
          await tx.query(statement, [{ n: 1n }]).catch((error) => seen.push(error.name));
          seen.push((await tx.query(statement, [{ n: 2 }])).rows[0].body);
        });
      }
      expect(seen).toEqual(['TypeError', { n: 2 }, 'TypeError', { n: 2 }]);
    },
  );

  test('is its own hidden client, which Drizzle 1 reads, and which a program can replace', async () => {
    const committed = await run(async ({ tx }) => {
      for (const given of [tx, asPool(tx)]) {
        expect(given.client).toBe(given);
        expect(Object.keys(given)).not.toContain('client');
        expect(Object.assign(given, { client: 'mine' }).client).toBe('mine');
      }
    });
    expect(committed).toBe(true);
  });

  test('keeps a type parser to its own transaction', async () => {
    const seen = [];
    await run(async ({ tx }) => {
      tx.setTypeParser(20, BigInt);
      seen.push(
        (await asPool(tx).query(NUMBERS)).rows[0].n,
        (await tx.query(new Cursor(NUMBERS)).read(999))[0].n,
      );
    });
    await run(async ({ tx }) => seen.push((await tx.query(NUMBERS)).rows[0].n, tx.getTypeParser(20)('1')));
    expect(seen).toEqual([1n, 1n, '1', '1']);
  });

  test('passes on notices, and the facts of its connection', async () => {
    const heard = [];
    const committed = await run(async ({ tx }) => {
      tx.on('notice', ({ message }) => heard.push(message));
      await tx.query("DO $$ BEGIN RAISE WARNING 'low'; END $$");
      const { rows } = await tx.query('SELECT pg_backend_pid() AS pid, current_database() AS name');
      expect([{ pid: tx.processID, name: tx.database }]).toEqual(rows);
      expect([tx.getTransactionStatus(), tx instanceof pg.Client]).toEqual(['T', true]);
    });
    await run(({ tx }) => tx.query("DO $$ BEGIN RAISE WARNING 'for another'; END $$"));
    expect([committed, heard]).toEqual([true, ['low']]);
  });

  test('goes on after a cursor or a stream that was closed unread, or without waiting', async () => {
    const committed = await run(async ({ tx }) => {
      await tx.query(new Cursor(NUMBERS)).close();
      tx.query(new QueryStream(NUMBERS)).destroy();
      await tx.query('SELECT 1');
      for await (const _ of tx.query(new QueryStream(NUMBERS))) break;
    });
    expect(committed).toBe(true);
  });

  test('lets a statement wait for a stream that is being read', async () => {
    const committed = await run(({ tx }) => {
      const rows = tx.query(new QueryStream(NUMBERS, [], { batchSize: 50 }));
      return Promise.all([readAll(rows.map(({ n }) => sleep(1, n))), tx.query('SELECT 1')]);
    });
    expect(committed).toBe(true);
  });
});

test.each([
  ['returns', (tx) => tx.query(new Cursor(NUMBERS)).read(1)],
  [
    'queries inside the loop',
    async (tx) => {
      for await (const _ of tx.query(new QueryStream(NUMBERS))) await tx.query('SELECT 1');
    },
  ],
])(
  'a handler that %s with a cursor open fails, and the error names the cursor',
  async (messageType, work) => {
    const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, RELAYBOX_INBOX_SOURCE: 'test' });
    await createIngest({ settings })(sqsEvent({ messageType, payload: {} }));
    await inboxHandler({ messageType, settings, maxRetries: 0 }, (_, { tx }) => work(tx))({});
    const { rows } = await db.pool.query('SELECT last_error FROM inbox_messages WHERE message_type = $1', [
      messageType,
    ]);
    expect(rows[0].last_error).toContain('cursor');
  },
);

test("Kysely's cancel reaches the transaction's own server", async () => {
  // Should it go to the default address after all, that is the test's own server, where this user does not exist.
  const { hostname, port } = new URL(db.url);
  for (const [name, value] of Object.entries({ PGHOST: hostname, PGPORT: port, PGUSER: 'absent' }))
    vi.stubEnv(name, value);
  const committed = await entries(db.url)[0].run(async ({ tx }) => {
    const orm = new Kysely({ dialect: new PostgresDialect({ pool: asPool(tx) }) });
    await tx.query('SAVEPOINT slow');
    const options = { signal: AbortSignal.timeout(300), inflightQueryAbortStrategy: 'cancel query' };
    await expect(sql`SELECT pg_sleep(600)`.execute(orm, options)).rejects.toThrow();
    await tx.query('ROLLBACK TO slow');
  });
  vi.unstubAllEnvs();
  expect(committed).toBe(true);
});
