import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import { changeUnderKeys, distinctKeys } from '../../shared/engines/sqlserver/inbox/keys.ts';
import { sqlServerInboxStore } from '../../shared/engines/sqlserver/inbox/store.ts';
import { sqlServerOperations } from '../../shared/engines/sqlserver/operations/operations.ts';
import { sqlServerOutboxStore } from '../../shared/engines/sqlserver/outbox/store.ts';
import { sqlServerOutbox } from '../../shared/engines/sqlserver/producer.ts';
import { operate } from '../../shared/operations/operate.ts';
import { claim, inboxRow } from '../../shared/store-suite/inbox/harness.ts';
import { onSqlServer, type SqlServerFixture } from './support/server.ts';

const limits = { idleMs: 30_000, lockMs: 10_000, statementMs: 10_000 };

function operationsOf({ database, names }: SqlServerFixture) {
  return sqlServerOperations({ source: database, leases: sqlServerOutboxStore(database, names) });
}

onSqlServer('the inbox store', (fixture) => {
  it('ends no deadlock between handlers of one key and ingest of its next messages', async () => {
    const store = sqlServerInboxStore(fixture().database, fixture().names);
    const messageType = `hot-${randomUUID()}`;
    const key = (): Parameters<typeof inboxRow>[0] => ({ messageType, partitionKey: 'hot' });
    await store.ingest([inboxRow(key())]);
    let handled = 0;
    const handling = async (): Promise<void> => {
      const end = performance.now() + 50_000;
      while (handled < 60 && performance.now() < end) {
        const { messages } = await claim(store, { messageType, limit: 5 });
        for (const message of messages) {
          const transaction = await store.begin(limits);
          const marked = await store.markProcessed(transaction, message);
          if (marked) await transaction.commit();
          else await transaction.rollback();
          if (marked) handled += 1;
        }
      }
    };
    const feeding = async (): Promise<void> => {
      for (let at = 1; at < 60; at++) await store.ingest([inboxRow(key())]);
    };
    await Promise.all([handling(), handling(), feeding()]);
    expect(handled).toBe(60);
  });

  it('gives up at the first locked key, with one lock timeout', async () => {
    const { database, names } = fixture();
    const rows = Array.from({ length: 8 }, () =>
      inboxRow({ messageType: 'locked', partitionKey: randomUUID() }),
    );
    await sqlServerInboxStore(database, names).ingest(rows);
    const keys = distinctKeys(rows);
    const holder = await database.begin(limits);
    try {
      await changeUnderKeys(database, names, keys, undefined, { within: holder.executor });
      const change = changeUnderKeys(database, names, keys, undefined, { limits: { ...limits, lockMs: 50 } });
      // The message would list the batch's later errors.
      await expect(change).rejects.toMatchObject({
        number: 1222,
        message: expect.not.stringContaining('Then error'),
      });
    } finally {
      await holder.rollback();
    }
  });

  it.each(['ON', 'OFF'])(
    'answers a known receipt with XACT_ABORT %s, and the transaction goes on',
    async (abort) => {
      const { database, names } = fixture();
      const store = sqlServerInboxStore(database, names);
      const receipt = { consumer: 'emails', source: 'shop', externalMessageId: randomUUID() };
      const first = await store.begin(limits);
      expect(await store.receive(first, receipt)).toBe(true);
      await first.commit();
      const second = await store.begin(limits);
      await second.tx.request().batch(`SET XACT_ABORT ${abort}`);
      expect(await store.receive(second, receipt)).toBe(false);
      expect((await second.tx.query('SELECT 1 AS [one]', [])).rows).toEqual([{ one: 1 }]);
      await second.commit();
    },
  );
});

onSqlServer('operators’ commands and maintenance', (fixture) => {
  it('see, requeue and discard a Failed message of either box', async () => {
    const { database, names } = fixture();
    const { operations } = operationsOf(fixture());
    const store = sqlServerInboxStore(database, names);
    const messageType = `failing-${randomUUID()}`;
    await store.ingest([
      inboxRow({ messageType, partitionKey: 'k' }),
      inboxRow({ messageType, partitionKey: 'k' }),
    ]);
    const { messages } = await claim(store, { messageType });
    expect(messages).toHaveLength(1);
    const failures = messages.map((message) => ({ message, reason: 'refused', retryInSeconds: undefined }));
    await store.markFailed(failures, { onFailedKey: 'block' });
    const failed = await operate(operations, { command: 'failed', messageType });
    expect(failed).toMatchObject({ messages: [{ lastError: 'refused', blocksKey: true }] });
    const ids = messages.map(({ rowId }) => rowId.toUpperCase());
    expect(await operate(operations, { command: 'requeue', ids })).toMatchObject({ refused: [] });
    expect((await claim(store, { messageType })).messages.map(({ rowId }) => rowId)).toEqual(
      messages.map(({ rowId }) => rowId),
    );
  });

  it('count what is there, and find nothing wrong with a new database', async () => {
    const { database } = fixture();
    const { operations, maintenance } = operationsOf(fixture());
    const outbox = sqlServerOutbox();
    const transaction = await database.begin(limits);
    await outbox.add(transaction.tx, [
      { destination: 'orders', messageType: 'order.placed', payload: { orderId: '1' } },
      { destination: 'orders', messageType: 'order.placed', payload: { orderId: '2' }, partitionKey: 'k' },
    ]);
    // Not decided yet: figures neither count it nor wait for it.
    await operate(operations, { command: 'status' });
    await transaction.commit();
    const status = await operate(operations, { command: 'status' });
    const lanes = status.command === 'status' ? status.lanes : [];
    const orders = lanes.find(({ lane }) => lane.box === 'outbox' && lane.destination === 'orders');
    expect(orders?.due).toEqual({ count: 2, more: false });
    await sqlServerOutboxStore(database).recordCycle(['orders'], 600);
    const doctor = await operate(operations, { command: 'doctor' });
    const problems =
      doctor.command === 'doctor' ? doctor.findings.filter(({ severity }) => severity === 'problem') : [];
    expect(problems).toEqual([]);
    expect(await maintenance.normalise()).toBe(0);
  });

  it('remove ended rows only, and one session at a time', async () => {
    const { database, names, rows } = fixture();
    const { operations } = operationsOf(fixture());
    const store = sqlServerInboxStore(database, names);
    const messageType = `old-${randomUUID()}`;
    await store.ingest(Array.from({ length: 30 }, () => inboxRow({ messageType })));
    const { messages } = await claim(store, { messageType, limit: 20 });
    for (const message of messages) {
      const transaction = await store.begin(limits);
      await store.markProcessed(transaction, message);
      await transaction.commit();
    }
    await rows(
      `UPDATE ${names.inbox} SET [ProcessedAtUtc] = DATEADD(day, -40, [ProcessedAtUtc]) WHERE [MessageType] = @p1 AND [State] = 2`,
      [messageType],
    );
    const request = { command: 'purge', from: 'inbox', olderThanDays: 30 };
    const answers = await Promise.all([operate(operations, request), operate(operations, request)]);
    const removed = answers.map((answer) => (answer.command === 'purge' ? answer.removed.count : 0));
    expect(removed.reduce((sum, count) => sum + count, 0)).toBe(20);
    const [left] = await rows(`SELECT COUNT(*) AS [count] FROM ${names.inbox} WHERE [MessageType] = @p1`, [
      messageType,
    ]);
    expect(left?.['count']).toBe(10);
  });
});
