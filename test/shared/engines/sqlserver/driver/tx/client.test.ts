import { EventEmitter } from 'node:events';
import { describe, expect, it } from 'vitest';
import { TransactionError } from '../../../../../../shared/core/errors.ts';
import {
  type SqlServerTx,
  transactionClient,
} from '../../../../../../shared/engines/sqlserver/driver/tx/client.ts';
import { sqlServerOutbox } from '../../../../../../shared/engines/sqlserver/producer.ts';
import { TransactionScope } from '../../../../../../shared/transaction/scope.ts';

/** A transaction whose connection can't be had, and which counts how it is used. */
function source(failure = new Error('no server here')) {
  const seen = { begun: 0, acquired: 0, released: 0 };
  const driver = Object.assign(new EventEmitter(), {
    acquire(_request: unknown, callback: (error: Error) => void) {
      seen.acquired++;
      setTimeout(() => callback(failure), 5);
    },
    query: async () => {
      seen.acquired++;
      throw failure;
    },
    release: () => {
      seen.released++;
    },
  });
  const scope = new TransactionScope<SqlServerTx>(() => {
    seen.begun++;
    return { tx: driver } as never;
  });
  return { tx: transactionClient(scope).tx, seen, scope };
}

describe('`tx` on SQL Server', () => {
  it('begins at the first statement, and not before', async () => {
    const { tx, seen } = source();
    tx.request();
    expect(seen.begun).toBe(0);
    await expect(tx.query('SELECT @p1 AS [one]', [1])).rejects.toThrow('no server here');
    expect(seen.begun).toBe(1);
    await expect(tx.request().query('SELECT 1 AS [one]')).rejects.toThrow('no server here');
    expect(seen.acquired).toBe(2);
  });

  it('counts a statement as running until it has ended, however it ended', async () => {
    const { tx, scope } = source();
    const running = tx.query('SELECT 1 AS [one]', []);
    await Promise.resolve();
    expect(scope.pending).toBe(1);
    await running.catch(() => undefined);
    await Promise.resolve();
    expect(scope.pending).toBe(0);
  });

  it('lets statements that nobody waited for wait for each other', async () => {
    const { tx, seen } = source();
    const all = await Promise.allSettled([1, 2, 3].map((one) => tx.query('SELECT @p1 AS [one]', [one])));
    expect(all.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
    expect(String((all[2] as PromiseRejectedResult).reason)).toContain('no server here');
    expect(seen.acquired).toBe(3);
  });

  it.each([
    'COMMIT',
    ' commit transaction',
    'BEGIN TRAN; SELECT 1',
    'begin transaction x',
    'ROLLBACK',
    '-- done\nCOMMIT;',
    '/* done */ ROLLBACK TRANSACTION;',
    'INSERT INTO ledger VALUES (1) COMMIT UPDATE totals SET n = 1',
    'UPDATE totals SET n = 1; IF @@ROWCOUNT = 1 COMMIT TRAN',
    'SELECT 1; COMMIT; BEGIN TRANSACTION',
    'INSERT INTO ledger VALUES (1); ROLLBACK; UPDATE totals SET n = 1',
  ])('refuses %j, which would end the transaction or begin one', async (text) => {
    const { tx, seen } = source();
    await expect(tx.query(text, [])).rejects.toThrow(TransactionError);
    expect(() => tx.request().batch(text)).toThrow(TransactionError);
    expect(seen.begun).toBe(0);
  });

  it.each([
    'ROLLBACK TRANSACTION before_that',
    'SAVE TRANSACTION before_that',
    'SET XACT_ABORT ON; BEGIN TRAN; UPDATE totals SET n = 1; COMMIT',
    'BEGIN TRY SELECT 1 END TRY BEGIN CATCH ROLLBACK; THROW END CATCH',
    'SELECT [commit], "rollback", @commit, commit_id, \'COMMIT\' FROM t -- COMMIT',
    'CREATE OR ALTER PROCEDURE finish AS UPDATE totals SET n = 1; COMMIT',
    'BEGIN TRY SELECT 1 END TRY BEGIN CATCH END CATCH',
  ])('lets %j through, which is the application’s own affair', async (text) => {
    await expect(source().tx.query(text, [])).rejects.toThrow('no server here');
  });

  it('is ended by Relaybox alone', async () => {
    const { tx } = source();
    for (const end of [() => tx.commit(), () => tx.rollback()]) {
      await expect(end()).rejects.toThrow(TransactionError);
    }
  });

  it('is taken by the outbox as the transaction that it is', async () => {
    const { tx } = source();
    const outbox = sqlServerOutbox();
    const message = { destination: 'orders', messageType: 'order.placed', payload: {} };
    await expect(outbox.add(tx, message)).rejects.toThrow('no server here');
  });
});
