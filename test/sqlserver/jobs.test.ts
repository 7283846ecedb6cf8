/** What the inbox's procedures do besides the tests of both engines: older callers and isolation levels. */
import { randomUUID } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import type { SqlExecutor } from '../../shared/core/executor.ts';
import {
  addRows,
  cancelRow,
  readStatuses,
  UNKNOWN_VERSION,
} from '../../shared/engines/sqlserver/inbox/add.ts';
import { toJson } from '../../shared/engines/sqlserver/inbox/ingest.ts';
import { sqlServerInboxStore } from '../../shared/engines/sqlserver/inbox/store.ts';
import { type JobKey, scheduleKeyOf } from '../../shared/inbox/store/new-row.ts';
import type { ClaimedInboxMessage, NewInboxRow } from '../../shared/inbox/store/store.ts';
import { JOB_SOURCE_PREFIX, jobSource } from '../../shared/message/job-key.ts';
import { scheduleHeaders } from '../../shared/message/schedule.ts';
import { inTransaction } from '../../shared/transaction/in-transaction.ts';
import { claimRequest, inboxRow, limits } from '../support/inbox-rows.ts';
import { onSqlServer } from './support/server.ts';

function newKey(): JobKey {
  return { consumer: '', source: jobSource(randomUUID()), partitionKey: 'k' };
}

function typeOf({ source }: JobKey): string {
  return source.slice(JOB_SOURCE_PREFIX.length);
}

function jobOf(key: JobKey, fields: Partial<NewInboxRow> = {}): NewInboxRow {
  return inboxRow({
    ...key,
    messageType: typeOf(key),
    externalMessageId: randomUUID(),
    job: 'replaces',
    ...fields,
  });
}

onSqlServer("the inbox's procedures", (fixture) => {
  function committed<Result>(work: (tx: SqlExecutor) => Promise<Result>): Promise<Result> {
    return inTransaction(fixture().database, limits, work);
  }

  const add = (...rows: NewInboxRow[]): Promise<boolean[]> =>
    committed((tx) => addRows(tx, fixture().names, rows));
  const cancel = (key: JobKey): Promise<string> => committed((tx) => cancelRow(tx, fixture().names, key));

  async function call(procedure: string, request: object, more: string): Promise<unknown[]> {
    const text = `EXEC [relaybox_inbox_${procedure}] @p1${more};`;
    return [...(await committed((tx) => tx.query(text, [JSON.stringify(request)]))).rows];
  }

  async function claim(key: JobKey): Promise<ClaimedInboxMessage> {
    const store = sqlServerInboxStore(fixture().database, fixture().names);
    return (await store.claim(claimRequest({ messageType: typeOf(key) }))).messages[0];
  }

  async function stored({ source }: JobKey, column = 'ExternalMessageId'): Promise<unknown[]> {
    const text = `SELECT [${column}] AS [value] FROM ${fixture().names.inbox} WHERE [Source] = @p1 ORDER BY [Sequence]`;
    return (await fixture().rows(text, [source])).map((row) => row['value']);
  }

  it('refuse the requests of a release before 0.20.0, and write nothing', async () => {
    const key = newKey();
    const requests = { add: [toJson(jobOf(key), 0)], cancel: key, get: [{ n: 0, ...key }] };
    for (const [procedure, request] of Object.entries(requests))
      await expect(call(procedure, request, '')).rejects.toThrow('Deploy 0.20.0 or later');
    await expect(call('add', requests.add, ', @version = 2')).rejects.toThrow('Deploy 0.20.0 or later');
    expect(await stored(key)).toEqual([]);
  });

  it('write nothing for a version that they do not know', async () => {
    const key = newKey();
    const job = jobOf(key);
    await add(job);
    const requests = { add: [toJson(jobOf(key), 0)], cancel: key, get: [{ n: 0, ...key }] };
    for (const [procedure, request] of Object.entries(requests))
      await expect(call(procedure, request, ', @version = 5')).rejects.toMatchObject({
        number: UNKNOWN_VERSION,
      });
    expect(await stored(key)).toEqual([job.externalMessageId]);
  });

  it('keep the waiting job if a run is a duplicate', async () => {
    const key = newKey();
    const [run, waiting] = [jobOf(key, { sendAt: '2020-01-01T00:00:00.000Z' }), jobOf(key)];
    await add(run);
    await claim(key);
    await add(waiting);
    expect(await add(run)).toEqual([false]);
    expect(await stored(key)).toEqual([run.externalMessageId, waiting.externalMessageId]);
  });

  it('save a schedule in place, also for 0.20.0', async () => {
    const key = scheduleKeyOf(newKey());
    const first = jobOf(key, { headers: { [scheduleHeaders.progress]: '{"after":1}' } });
    await add(first);
    const saved = await call('add', [{ ...toJson(jobOf(key), 0), ids: true }], ', @version = 2');
    expect(saved).toEqual([{ outcome: first.externalMessageId }]);
    expect(await stored(key, 'Headers')).toEqual([JSON.stringify(first.headers)]);
  });

  it('cancel a run and its schedule in one call', async () => {
    const key = newKey();
    const sendAt = '2100-01-01T00:00:00.000Z';
    await add(jobOf(key), jobOf(scheduleKeyOf(key), { sendAt }));
    const read = (): Promise<unknown[]> =>
      committed((tx) => readStatuses(tx, fixture().names, [key, scheduleKeyOf(key)]));
    expect(await read()).toMatchObject([{ state: 'waiting' }, { nextAt: Date.parse(sendAt) }]);
    expect([await cancel(key), await read()]).toEqual(['cancelled', [null, null]]);
  });

  it.each(['REPEATABLE READ', 'SERIALIZABLE', 'SNAPSHOT'])(
    'fail no job at %s that has read its status, and whose key changes meanwhile',
    async (level) => {
      const { database, names, rows } = fixture();
      await rows('ALTER DATABASE CURRENT SET ALLOW_SNAPSHOT_ISOLATION ON');
      const store = sqlServerInboxStore(database, names);
      const key = newKey();
      await add(jobOf(key));
      const message = await claim(key);
      const transaction = await store.begin(limits);
      onTestFinished(() => transaction.rollback());
      await transaction.tx
        .request()
        .batch(`SET TRANSACTION ISOLATION LEVEL ${level}; SELECT TOP (1) 1 FROM ${names.version}`);
      expect(await readStatuses(transaction.executor, names, [key])).toMatchObject([{ state: 'running' }]);

      await add(jobOf(key));
      expect(await cancel(key)).toBe('too-late');
      await add(jobOf(key));

      const skippedKeys = { beforeAdd: (): string[] => [], noteSkipped: (): void => undefined };
      expect(await store.markProcessed(transaction, message, { skippedKeys })).toBeDefined();
      await transaction.commit();
      expect(await stored(key, 'State')).toEqual([2, 0]);
    },
  );
});
