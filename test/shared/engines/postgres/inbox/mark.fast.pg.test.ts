import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  closeConnections,
  inboxBatchHandler,
  inboxHandler,
} from '../../../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { stopClock } from '../../../../support/clock.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';
import { tcpProxy } from '../../../../support/tcp-proxy.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(closeConnections);

const optionsFor = (url: string) => ({
  settings: readSettings({ RELAYBOX_DATABASE_URL: url }),
  messageType: 'order.placed',
  parallelism: 1,
  retry: { firstSeconds: 0 },
});
const ingest = (length: number, fields = {}) =>
  db.inbox.ingest(Array.from({ length }, () => inboxRow(fields)));

describe('the COMMIT goes along with the mark', () => {
  test('so a message with one statement takes two round trips and its share of a claim', async () => {
    // A BEGIN that was sent ahead must not grow old on a busy machine.
    stopClock();
    let trips = 0;
    const proxy = await tcpProxy(db.url, (answer) => {
      // Each round trip ends with the server's ReadyForQuery.
      trips += answer.toString('latin1').split('Z\0\0\0\x05').length - 1;
      return answer;
    });
    const handler = inboxHandler(optionsFor(proxy.url), ({ id }, { tx }) => db.effects.write(tx, id));
    await handler({});
    await ingest(300);
    trips = 0;
    expect(await handler({})).toMatchObject({ handled: 300 });
    expect(trips / 300).toBeGreaterThan(2);
    expect(trips / 300).toBeLessThan(2.5);
    await proxy.close();
  });

  test.each([
    ['a message', inboxHandler, 'SELECT 1'],
    ['a batch', inboxBatchHandler, 'SELECT 1'],
    ['a message whose handler leaves a savepoint open', inboxHandler, 'SAVEPOINT s'],
  ])('and so does the return of a free key, for %s', async (_, handlerOf, statement) => {
    await ingest(2, { partitionKey: 'k' });
    const handler = handlerOf(optionsFor(db.url), async (_, { tx }) => void (await tx.query(statement)));
    // A key that is given back after the commit has another transaction id than its message.
    await db.inbox.ingest([inboxRow({ partitionKey: 'k', messageType: 'order.paid' })]);
    expect(await handler({})).toMatchObject({ handled: 2 });
    const writers = await db.sql({
      postgres: `SELECT xmin::text FROM ${db.tables.keys} UNION
        (SELECT xmin::text FROM ${db.tables.inbox} WHERE state = 2 ORDER BY sequence DESC LIMIT 1)`,
    });
    expect(writers).toHaveLength(1);
  });

  test.each([null, 'k'])('but not if the lease is lost (key: %s)', async (partitionKey) => {
    await ingest(1, { partitionKey });
    const handler = inboxHandler(optionsFor(db.url), async ({ attempt }, { tx }) => {
      await db.effects.write(tx, `attempt ${attempt}`);
      if (attempt === 1) await db.expireInboxLeases();
    });
    expect(await handler({})).toMatchObject({ lost: 1, handled: 1 });
    expect(await db.effects.all()).toEqual(['attempt 2']);
  });

  test('and a constraint that fails only at the COMMIT fails its own message', async () => {
    await db.sql({ postgres: 'CREATE TABLE seats (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)' });
    await db.inbox.ingest(['1', '2', '1', '3'].map((payload) => inboxRow({ payload })));
    const handler = inboxBatchHandler({ ...optionsFor(db.url), maxRetries: 0 }, async (messages, { tx }) => {
      await tx.query('INSERT INTO seats SELECT unnest($1::int[])', [messages.map(({ payload }) => payload)]);
    });
    expect(await handler({})).toMatchObject({ handled: 3, failed: 1 });
    expect(await db.rows('inbox', { state: 3 }, { columns: ['payload', 'last_error'] })).toEqual([
      { payload: '1', last_error: expect.stringContaining('seats_n_key') },
    ]);
  });

  test('and a batch whose answer is lost takes effect once', async () => {
    let armed = false;
    const proxy = await tcpProxy(db.url, (answer) => {
      if (!armed || !answer.includes('COMMIT')) return answer;
      armed = false;
      proxy.down();
      proxy.heal();
      return Buffer.alloc(0);
    });
    await ingest(6);
    let calls = 0;
    const handler = inboxBatchHandler(optionsFor(proxy.url), async (messages, { tx }) => {
      for (const { id } of messages) await db.effects.write(tx, id);
      armed = ++calls === 1;
    });
    expect(await handler({})).toMatchObject({ retried: 0, failed: 0, lost: 6 });
    expect(await db.effects.all()).toHaveLength(6);
    expect(await db.count('inbox', { state: 2 })).toBe(6);
    await proxy.close();
  });

  test('and a batch that the handler committed itself is not run again', async () => {
    await ingest(3);
    let calls = 0;
    const handler = inboxBatchHandler(optionsFor(db.url), async (_, { tx }) => {
      calls++;
      await db.effects.write(tx, 'early');
      await tx[Symbol.for('relaybox.realClient')]().query('COMMIT');
    });
    expect(await handler({})).toMatchObject({ handled: 0, failed: 3 });
    expect(calls).toBe(1);
  });
});
