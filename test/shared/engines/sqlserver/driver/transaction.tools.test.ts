/** What the real driver and ORMs put on the wire around the end of a transaction. This server runs no SQL. */
import { once } from 'node:events';
import sql from 'mssql';
import { describe, expect, onTestFinished, test } from 'vitest';
import { errorText } from '../../../../../shared/core/error-text.ts';
import { sqlNumber } from '../../../../../shared/engines/sqlserver/driver/connection-errors.ts';
import { connect } from '../../../../../shared/engines/sqlserver/driver/connections.ts';
import {
  type SqlServerTx,
  transactionClient,
} from '../../../../../shared/engines/sqlserver/driver/tx/client.ts';
import { sqlServerOutbox } from '../../../../../shared/engines/sqlserver/producer.ts';
import { classify } from '../../../../../shared/inbox/attempt/classify.ts';
import { TransactionScope } from '../../../../../shared/transaction/scope.ts';
import { limitsOf } from '../../../../../shared/transaction/transaction.ts';
import { busyProcess, pause } from '../../../../support/busy-process.ts';
import { sqlServerOrms } from '../../../../support/sqlserver-orms.ts';
import { tdsServer } from '../../../../support/tds-server.ts';

type Write = (tx: SqlServerTx) => Promise<unknown>;

const MARKS = ['written', 'deadlocked', 'later', 'SAVE TRAN', 'ROLLBACK TRAN', 'sp_unprepare'];

async function start(answer?: Parameters<typeof tdsServer>[0]) {
  const server = await tdsServer((request) =>
    request.includes('deadlocked') ? { error: 1205, ended: 'rollback' } : answer?.(request),
  );
  const database = connect({ url: `sqlserver://sa:secret@127.0.0.1:${server.port}/app` }, { max: 1 });
  const pool = await database.pool();
  onTestFinished(async () => {
    await server.close();
    // After a failed test, the pool could wait forever for a connection.
    if (pool.borrowed === 0) await database.end();
  });
  const { idle } = busyProcess();

  /** Begins a transaction, with the `tx` that a handler gets. */
  return async function begin() {
    const transaction = await database.begin(limitsOf(600_000));
    const scope = new TransactionScope(() => transaction);
    const connection = server.requests.splice(0).findLast(({ kind }) => kind === 'begin')?.connection;
    async function sent(): Promise<string> {
      await idle();
      return server.requests
        .filter((request) => request.connection === connection)
        .flatMap(({ kind, includes }) => (['batch', 'rpc'].includes(kind) ? MARKS.filter(includes) : kind))
        .join(', ');
    }
    return { transaction, scope, tx: transactionClient(scope).tx, sent, pool, connection };
  };
}

function prepare(tx: SqlServerTx): Promise<sql.PreparedStatement> {
  return new sql.PreparedStatement(tx).input('id', sql.NVarChar).prepare('INSERT orders VALUES (@id)');
}

const requests: Record<string, Write> = {
  'tx.query': (tx) => tx.query('INSERT written', []),
  'a query': (tx) => tx.request().query('INSERT written'),
  'a batch': (tx) => tx.request().batch('INSERT written'),
  'a procedure': (tx) => tx.request().execute('written'),
  'a query with a callback': (tx) =>
    new Promise((resolve, reject) =>
      tx.request().query('INSERT written', (error, result) => (error ? reject(error) : resolve(result))),
    ),
  'a stream'(tx) {
    const request = Object.assign(tx.request(), { stream: true });
    void request.query('INSERT written');
    return once(request, 'done');
  },
  'a bulk load'(tx) {
    const table = new sql.Table('written');
    table.columns.add('id', sql.Int, { nullable: false });
    table.rows.add(1);
    return tx.request().bulk(table);
  },
};

const writes: Record<string, Write> = {
  ...requests,
  'a request of its own': (tx) => new sql.Request(tx).query('INSERT written'),
  'a nested transaction': (tx) => tx.begin().then(() => tx.query('INSERT written', [])),
  'outbox.add': (tx) =>
    sqlServerOutbox().add(tx, { destination: 'orders', messageType: 'written', payload: {} }),
  async 'a prepared statement'(tx) {
    const statement = await prepare(tx);
    await statement.execute({ id: 'written' }).finally(() => statement.unprepare());
  },
};
for (const [name, open] of Object.entries(sqlServerOrms))
  writes[name] = async (tx) => (await open(tx)).insert('written');

describe.each(Object.entries(writes))('%s that is under way', (_, write) => {
  test.each(['rollback', 'destroy'] as const)(
    'does not outlast a %s, or keep its connection',
    async (end) => {
      const begin = await start();
      for (const turns of [0, 1, 2, 3]) {
        const { transaction, scope, tx, sent, pool } = await begin();
        const settled = Promise.allSettled([write(tx)]);
        await pause(100, turns);
        // A time limit destroys the transaction while its handler still runs.
        if (end === 'rollback') scope.close('the handler has thrown an error');
        await transaction[end]();
        await settled;
        expect(await sent()).not.toMatch(/rollback, |commit/);
        expect(pool.borrowed).toBe(0);
      }
    },
  );
});

describe.each(Object.entries(requests))('%s that was not awaited', (_, write) => {
  test.each([0, 1])('is not sent after a COMMIT %i turns later, and not lost in silence', async (turns) => {
    const { transaction, sent, pool } = await (await start())();
    const outcomes = await Promise.allSettled([
      write(transaction.tx),
      pause(0, turns).then(() => transaction.commit()),
    ]);
    expect(await sent()).not.toContain('commit, ');
    expect(outcomes.map(({ status }) => status)).toContain('rejected');
    expect(pool.borrowed).toBe(0);
  });

  test.each([
    ['BEGIN TRANSACTION', 'ROLLBACK'],
    ['SAVE TRANSACTION mine', 'ROLLBACK TRANSACTION mine'],
  ])('stays on its side of %s and %s', async (open, undo) => {
    const { transaction, scope, tx, sent } = await (await start())();
    await Promise.all([write(tx), tx.query(open, [])]);
    await Promise.all([write(tx), tx.query(undo, []), tx.query('INSERT later', [])]);
    const problem = await scope.seal();
    await transaction.commit();
    expect(problem).toBeUndefined();
    // The rows of a bulk load are a request of another kind.
    expect((await sent()).replaceAll('other, ', '')).toBe(
      'written, SAVE TRAN, written, ROLLBACK TRAN, later, commit',
    );
  });
});

test('a nested rollback undoes the request that was called just before it', async () => {
  const { transaction, tx, sent } = await (await start())();
  await tx.begin();
  await Promise.all([tx.request().query('INSERT written'), tx.rollback()]);
  await transaction.commit();
  expect(await sent()).toBe('SAVE TRAN, written, ROLLBACK TRAN, commit');
});

// Vitest fails the run for an unhandled rejection.
test('a handler that returns before its writes fails, and their rejections do not end the process', async () => {
  const { transaction, scope, tx, sent } = await (await start())();
  void tx.query('INSERT written', []);
  void tx.request().query('INSERT later');
  await pause(100);
  const problem = await scope.seal();
  await transaction.rollback();
  expect(problem?.message).toContain('still running');
  expect(await sent()).toBe('rollback');
});

// Vitest fails the run for an uncaught exception.
test('a cut in the middle of an answer does not end the process, and frees its connection', async () => {
  const begin = await start((request) => (request.includes('written') ? { error: 2627 } : undefined));
  const { transaction, tx, pool } = await begin();
  const request = Object.assign(tx.request(), { stream: true });
  const ended = request.on('error', () => undefined).query('INSERT written');
  await once(request, 'error');
  await transaction.destroy();
  await ended;
  expect(pool.borrowed).toBe(0);
});

test('a request that the driver refuses does not hold up a nested rollback', async () => {
  const { transaction, tx, sent } = await (await start())();
  await tx.begin();
  await Promise.all([expect(tx.request().bulk(new sql.Table())).rejects.toThrow('name'), tx.rollback()]);
  await transaction.commit();
  expect(await sent()).toBe('SAVE TRAN, ROLLBACK TRAN, commit');
});

test('a refused bulk load does not keep the request behind it from ending', async () => {
  const { transaction, tx } = await (await start())();
  await tx.query('INSERT deadlocked', []).catch(() => undefined);
  const outcomes = await Promise.allSettled([requests['a bulk load'](tx), requests['a query'](tx)]);
  await transaction.rollback();
  expect(outcomes).toMatchObject([{ reason: { code: 'ENOTBEGUN' } }, { reason: { code: 'ENOTBEGUN' } }]);
});

describe('a prepared statement', () => {
  test('runs in its transaction', async () => {
    const { transaction, tx, sent } = await (await start())();
    await writes['a prepared statement']?.(tx);
    await transaction.commit();
    expect(await sent()).toBe('written, sp_unprepare, commit');
  });

  test('sends nothing once the server has rolled back, and can still be unprepared', async () => {
    const { transaction, tx, sent } = await (await start())();
    const statement = await prepare(tx);
    await expect(statement.execute({ id: 'deadlocked' })).rejects.toMatchObject({ number: 1205 });
    await expect(statement.execute({ id: 'written' })).rejects.toMatchObject({ code: 'ENOTBEGUN' });
    await statement.unprepare();
    await expect(tx.query('INSERT later', [])).rejects.toMatchObject({ code: 'ENOTBEGUN' });
    await transaction.rollback();
    expect(await sent()).toBe('deadlocked');
  });
});

test('a handler can return as soon as it has unprepared its statement', async () => {
  const { transaction, scope, tx, sent } = await (await start())();
  await (await prepare(tx)).unprepare();
  expect(await scope.seal()).toBeUndefined();
  await transaction.commit();
  expect(await sent()).toBe('sp_unprepare, commit');
});

test("a COMMIT that the server rolls back rejects with the server's error, and frees its connection", async () => {
  let commits = 0;
  const begin = await start(({ kind }) =>
    kind === 'commit' && ++commits === 1 ? { error: 41305, ended: 'rollback' } : undefined,
  );
  const refused = await begin();
  expect(await refused.transaction.commit().catch(sqlNumber)).toBe(41305);
  const next = await begin();
  await next.transaction.commit();
  expect([await next.sent(), next.pool.borrowed]).toEqual(['commit', 0]);
});

describe('an error for which the server has rolled back, and which the application caught', () => {
  const FIRST = 'RequestError: refused by the test with 1205 (EREQUEST 1205)';

  test.each(Object.entries(writes))(
    'is the cause of the refusal of %s, but makes that no deadlock',
    async (_, write) => {
      const { transaction, tx } = await (await start())();
      await tx.query('INSERT deadlocked', []).catch(() => undefined);
      const refusal = await write(tx).catch((error: unknown) => error);
      transaction.abort?.restoreCause(refusal);
      await transaction.rollback();
      expect(classify(refusal)).toMatchObject({ cause: 'error', reason: expect.stringContaining(FIRST) });
    },
  );

  test.each(Object.entries(sqlServerOrms))('fails the COMMIT, also if %s met it', async (_, open) => {
    const { transaction, tx } = await (await start())();
    await (await open(tx)).insert('deadlocked').then(undefined, () => undefined);
    const failure = classify(await transaction.commit().catch((error: unknown) => error));
    expect(failure).toMatchObject({ cause: 'error', reason: expect.stringContaining(FIRST) });
  });

  test('is not an earlier error that left the transaction usable', async () => {
    const begin = await start((request) => (request.includes('written') ? { error: 2627 } : undefined));
    const { transaction, tx } = await begin();
    await tx.query('INSERT written', []).catch(() => undefined);
    expect(transaction.abort?.by).toBeUndefined();
    await tx.query('INSERT deadlocked', []).catch(() => undefined);
    await transaction.rollback();
    expect(errorText(transaction.abort?.by)).toBe(FIRST);
  });
});

describe("a session's application lock", () => {
  const LOCK = "EXEC sp_getapplock 'a', 'Exclusive', 'Session'";

  test.each([
    [[LOCK], 'rollback', true],
    [[LOCK, 'INSERT deadlocked'], 'rollback', true],
    [[LOCK, 'INSERT deadlocked'], 'commit', true],
    [[LOCK], 'commit', true],
    [["EXEC sp_getapplock 'a', 'Exclusive', 'Transaction'"], 'rollback', false],
    [["SELECT 'sp_getapplock'"], 'rollback', false],
  ] as const)('after %j and a %s, is freed by closing its connection: %s', async (texts, end, closed) => {
    const begin = await start();
    const { transaction, tx, connection } = await begin();
    for (const text of texts) await tx.query(text, []).catch(() => undefined);
    await transaction[end]().catch(() => undefined);
    const next = await begin();
    await next.transaction.rollback();
    expect(next.connection !== connection).toBe(closed);
  });
});

test.each([
  ['commit', 'rollback', true],
  ['commit and begin', 'rollback', true],
  ['commit and begin', 'commit', true],
  [undefined, 'rollback', false],
] as const)(
  'after a script with a %s of its own, a %s closes the connection: %s',
  async (ended, end, closed) => {
    const begin = await start(({ includes }) => (includes('script') ? { ended } : undefined));
    const { transaction, tx, connection } = await begin();
    await tx.query('EXEC script', []).catch(() => undefined);
    await transaction[end]().catch(() => undefined);
    const next = await begin();
    await next.transaction.rollback();
    expect(next.connection !== connection).toBe(closed);
  },
);
