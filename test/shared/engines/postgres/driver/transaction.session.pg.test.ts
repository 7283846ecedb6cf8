/** What a handler's session may be like, and what Relaybox's own statements make of it. */
import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { Rejected } from '../../../../../shared/core/errors.ts';
import {
  closeConnections,
  inboxBatchHandler,
  inboxHandler,
  sqsConsumer,
} from '../../../../../shared/lambda/postgres/index.ts';
import { sqsEvent } from '../../../../../shared/testing/events.ts';
import { postgres } from '../../../../support/engine/postgres.ts';
import { order, settingsAt } from '../../../../support/engine/tour.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';

const db = await postgres.createDatabase();
const sql = (text: string) => db.sql({ postgres: text, sqlserver: '' });
const messageType = 'order.placed';
const once = { messageType, maxRetries: 0, settings: settingsAt(db.url) };
const states = async () => (await db.rows('inbox')).map(({ state }) => state);

beforeEach(() => db.clear());
afterEach(() => closeConnections());
afterAll(() => db.drop());

describe('with the catalog last on the search path', async () => {
  // Each of these would be chosen before the built-in of the same name, and throws.
  const trap = (name: string, types: string, returns = 'boolean') =>
    `CREATE FUNCTION shadow.${name}(${types}) RETURNS ${returns} LANGUAGE plpgsql AS $$ BEGIN RAISE 'shadowed'; END $$`;
  const operators = [
    '= uuid uuid',
    '= text text',
    '= bytea bytea',
    '<> bytea bytea',
    '= float8 float8',
    '+ timestamptz interval',
  ];
  await sql(
    [
      'CREATE SCHEMA shadow; CREATE SCHEMA tenant; CREATE TABLE tenant.audit (path text)',
      trap('clock_timestamp', '', 'timestamptz'),
      ...operators.flatMap((operator, n) => {
        const [name, left, right] = operator.split(' ');
        return [
          trap(`f${n}`, `${left}, ${right}`),
          `CREATE OPERATOR shadow.${name} (LEFTARG = ${left}, RIGHTARG = ${right}, FUNCTION = shadow.f${n})`,
        ];
      }),
      ...['uuid', 'text', 'json', 'jsonb', 'float8', 'regclass'].map(
        (type) => `CREATE TYPE shadow.${type} AS ENUM ()`,
      ),
    ].join(';'),
  );
  const ofDatabase = (change: string) => sql(`ALTER DATABASE ${new URL(db.url).pathname.slice(1)} ${change}`);
  const full = { ...order('added'), delaySeconds: 1, headers: { a: 'b' } };

  test.each(['', '?pgbouncer=true'])(
    "Relaybox's statements in a handler's transaction ignore it (%s)",
    async (query) => {
      await db.inbox.ingest([
        inboxRow(),
        inboxRow({ partitionKey: 'k' }),
        inboxRow({ partitionKey: 'k', payload: '"rejected"' }),
      ]);
      await ofDatabase('SET search_path = shadow, pg_catalog');
      onTestFinished(async () => void (await ofDatabase('RESET search_path')));
      const settings = settingsAt(db.url + query);

      await inboxHandler({ ...once, settings, onFailed: async () => {} }, async ({ payload }, { outbox }) => {
        if (payload === 'rejected') throw new Rejected('as asked');
        await outbox.add(full);
        await outbox.add(['f', 'e'].map((digit) => ({ ...full, id: digit + crypto.randomUUID().slice(1) })));
      })({});
      const consumer = sqsConsumer({ settings }, async () => {});
      const event = sqsEvent(order());
      for (const _delivery of [1, 2]) expect(await consumer(event)).toEqual({ batchItemFailures: [] });

      await closeConnections();
      await ofDatabase('RESET search_path');
      expect(await db.rows('inbox')).toMatchObject([
        { state: 2, last_error: null },
        { state: 2, last_error: null },
        { state: 3, final_attempt: null },
      ]);
      expect(await db.count('outbox')).toBe(6);
    },
  );

  test('they ignore a path that the handler sets, which its statements and triggers keep', async () => {
    await sql(`CREATE FUNCTION tenant.note() RETURNS trigger LANGUAGE plpgsql
      AS $$ BEGIN INSERT INTO audit VALUES (current_setting('search_path')); RETURN NULL; END $$;
      CREATE TRIGGER at_once AFTER UPDATE ON inbox_messages FOR EACH ROW WHEN (NEW.state = 2) EXECUTE FUNCTION tenant.note();
      CREATE CONSTRAINT TRIGGER at_commit AFTER UPDATE ON inbox_messages INITIALLY DEFERRED
        FOR EACH ROW WHEN (NEW.state = 2) EXECUTE FUNCTION tenant.note()`);
    onTestFinished(async () => void (await sql('DROP FUNCTION tenant.note CASCADE')));
    await db.inbox.ingest([inboxRow({ partitionKey: 'k' })]);
    const path = 'tenant, shadow, pg_catalog';

    await inboxHandler(once, (_, { tx }) => tx.query(`SET LOCAL search_path = ${path}`))({});

    expect(await states()).toEqual([2]);
    expect(await sql('SELECT path FROM tenant.audit')).toEqual([{ path }, { path }]);
  });
});

describe.each(['REPEATABLE READ', 'SERIALIZABLE'])(
  'a handler that raises its isolation level to %s',
  (level) => {
    const isolate = `SET TRANSACTION ISOLATION LEVEL ${level}; SELECT 1`;
    const next = (fields = {}) =>
      db.inbox.ingest([inboxRow({ partitionKey: 'k', payload: '"next"', ...fields })]);

    test('does not strand a message that arrives for its key meanwhile, and is not run again for it', async () => {
      await db.inbox.ingest([inboxRow({ partitionKey: 'k', payload: '"first"' })]);
      const handled: unknown[] = [];

      await inboxHandler(once, async ({ payload }, { tx }) => {
        await tx.query(isolate);
        if (handled.push(payload) === 1) await next();
      })({});

      expect(handled).toEqual(['first', 'next']);
      expect(await db.count('keys')).toBe(0);
    });

    test('nor does its onFailed, even if the message is of another type', async () => {
      await db.inbox.ingest([inboxRow({ partitionKey: 'k' })]);
      await inboxHandler(
        {
          ...once,
          onFailedKey: 'skip',
          onFailed: async (_, { tx }) =>
            void (await tx.query(isolate).then(() => next({ messageType: 'other' }))),
        },
        () => Promise.reject(new Rejected('as asked')),
      )({});

      await inboxHandler({ ...once, messageType: 'other' }, async () => {})({});

      expect(await states()).toEqual([3, 2]);
    });

    describe('and adds to its own key', () => {
      const own = (id: string, partitionKey = 'k') => ({
        source: 'shop',
        id,
        messageType,
        partitionKey,
        payload: id,
      });

      test.each([1, 2])('does not pass a message that arrived during its batch of %i', async (size) => {
        const given = Array.from({ length: size }, () => inboxRow({ partitionKey: 'k', payload: '"first"' }));
        await db.inbox.ingest(given);
        const batches: unknown[][] = [];

        await inboxBatchHandler(once, async (messages, { tx, inbox }) => {
          await tx.query(isolate);
          if (batches.push(messages.map(({ payload }) => payload)) > 1) return;
          await next();
          await inbox.add(own('last'));
        })({});

        expect(batches.slice(1).flat()).toEqual(['next', 'last']);
        expect(await db.count('keys')).toBe(0);
      });

      test('nor does what its onFailed adds', async () => {
        await db.inbox.ingest([inboxRow({ partitionKey: 'k', messageType: 'other' })]);
        await inboxHandler(
          {
            ...once,
            messageType: 'other',
            onFailedKey: 'skip',
            onFailed: async (_, { tx, inbox }) => {
              await tx.query(isolate);
              await next();
              await inbox.add(own('last'));
            },
          },
          () => Promise.reject(new Rejected('as asked')),
        )({});
        const handled: unknown[] = [];

        await inboxBatchHandler(once, (messages) => handled.push(...messages.map(({ payload }) => payload)))(
          {},
        );

        expect(handled).toEqual(['next', 'last']);
      });

      test('lets another key have its turn during a long chain', async () => {
        await db.inbox.ingest([inboxRow({ partitionKey: 'k', payload: '"0"' })]);
        const handled: unknown[] = [];

        await inboxHandler({ ...once, parallelism: 1, batchSize: 1 }, async ({ payload }, { tx, inbox }) => {
          await tx.query(isolate);
          if (handled.push(payload) === 1) await next({ partitionKey: 'another' });
          if (Number(payload) < 8) await inbox.add(own(String(Number(payload) + 1)));
        })({});

        expect(handled).toHaveLength(10);
        expect(handled.slice(0, 3)).toContain('next');
      });

      test('lets another key have its turn while chains fill every batch', async () => {
        await db.inbox.ingest(['a', 'b'].map((partitionKey) => inboxRow({ partitionKey })));
        const batches: unknown[][] = [];

        await inboxBatchHandler(
          { ...once, parallelism: 1, batchSize: 2 },
          async (messages, { tx, inbox }) => {
            await tx.query(isolate);
            const keys = messages.map(({ partitionKey }) => String(partitionKey));
            if (batches.push(keys) === 1) await next();
            const chains = keys.filter((key) => key !== 'k' && batches.length < 8);
            await inbox.add(chains.map((key) => own(`${key}${batches.length}`, key)));
          },
        )({});

        expect(batches.length).toBeGreaterThanOrEqual(8);
        expect(batches.slice(0, 3).flat()).toContain('k');
      });
    });

    test('works through many keys in one run, and leaves none behind', async () => {
      await db.inbox.ingest(Array.from({ length: 12 }, (_, n) => inboxRow({ partitionKey: `k${n}` })));
      const handler = inboxHandler({ ...once, parallelism: 1, batchSize: 2 }, (_, { tx }) =>
        tx.query(isolate),
      );
      expect(await handler({})).toMatchObject({ handled: 12 });
      expect(await db.count('keys')).toBe(0);
    });
  },
);

describe("when the server ends a handler's session, the message keeps the server's reason", () => {
  test.each([
    { next: 'its next statement', statements: 1 },
    { next: 'a statement after one whose error it caught', statements: 2 },
    { next: 'the Processed mark', statements: 0 },
  ])('if it shows at $next', async ({ statements }) => {
    await db.inbox.ingest([inboxRow()]);

    await inboxHandler(once, async (_, { tx }) => {
      await db.endSession(tx);
      if (statements > 1) await tx.query('SELECT 1').catch(() => undefined);
      if (statements > 0) await tx.query('SELECT 1');
    })({});

    expect(await db.rows('inbox')).toMatchObject([
      { state: 3, last_error: expect.stringContaining('57P01') },
    ]);
  });
});

test("a trigger's missing function is the attempt's failure, not a stale statement to run the handler again for", async () => {
  await sql(`CREATE FUNCTION broken() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM missing(); RETURN NULL; END $$;
    CREATE TRIGGER broken AFTER UPDATE ON inbox_messages FOR EACH ROW WHEN (NEW.state = 2) EXECUTE FUNCTION broken()`);
  onTestFinished(async () => void (await sql('DROP FUNCTION broken CASCADE')));
  await db.inbox.ingest([inboxRow()]);
  let runs = 0;

  await inboxHandler(once, async () => void runs++)({});

  expect(runs).toBe(1);
  expect(await db.rows('inbox')).toMatchObject([{ state: 3, last_error: expect.stringContaining('42883') }]);
});
