import middy from '@middy/core';
import knex from 'knex';
import { Kysely, MssqlDialect } from 'kysely';
import { describe, expect, onTestFinished, test } from 'vitest';
import { readSettings } from '../../../../../../shared/lambda/settings/environment.ts';
import {
  asPool,
  closeConnections,
  kyselyConfig,
  type SqlServerTx,
  TransactionError,
  transactional,
} from '../../../../../../shared/lambda/sqlserver/index.ts';
import { lambdaContext } from '../../../../../../shared/testing/events.ts';
import { errorWith } from '../../../../../support/errors.ts';
import { entryServer, sqlServerEntries, type Work } from '../../../../../support/sqlserver-entries.ts';
import { nestedWork, sqlServerOrms } from '../../../../../support/sqlserver-orms.ts';
import { tdsServer } from '../../../../../support/tds-server.ts';

const marks = ['row-a', 'row-b', 'row-c', 'row-d', 'SAVE TRAN', 'ROLLBACK TRAN'];

/** What the real ORMs and driver put on the wire. This server speaks the protocol but runs no SQL. */
async function sent(work: (tx: SqlServerTx) => Promise<unknown>): Promise<string> {
  const server = await tdsServer((request) => {
    // From 0.29.10 on, Kysely asks for the level before it begins. 2 is READ COMMITTED.
    if (request.includes('transaction_isolation_level as level')) return { column: 'level', number: 2 };
    return request.includes('row-bad') ? { error: 2627 } : undefined;
  });
  onTestFinished(() => closeConnections().then(server.close));
  const settings = readSettings({
    RELAYBOX_DATABASE_URL: `sqlserver://sa:secret@127.0.0.1:${server.port}/app`,
  });
  await middy()
    .use(transactional({ settings }))
    .handler((_, { relaybox }) => work(relaybox.tx))({}, lambdaContext());
  return server.requests
    .flatMap((request) =>
      ['batch', 'rpc'].includes(request.kind) ? marks.filter(request.includes) : request.kind,
    )
    .join(', ');
}

const NESTED = 'login, begin, row-a, SAVE TRAN, row-b, ROLLBACK TRAN, SAVE TRAN, row-c, row-d, commit';

describe.each(Object.entries(sqlServerOrms))('%s on tx', (_, open) => {
  test('runs in one transaction, with savepoints for its own', async () => {
    expect(await sent(async (tx) => nestedWork(await open(tx)))).toBe(NESTED);
  });

  test('reports a failed statement, and a use after the end', async () => {
    let late = async (): Promise<unknown> => undefined;
    await sent(async (tx) => {
      const orm = await open(tx);
      late = async () => orm.insert('row-a');
      await expect(orm.insert('row-bad')).rejects.toThrow('refused by the test');
    });
    await expect(late()).rejects.toThrow(errorWith('RELAYBOX_TRANSACTION', 'has ended'));
  });
});

describe.each(Object.entries(sqlServerOrms))('a rollback of %s', (_, open) => {
  const decline = () => Promise.reject(new Error('Changed my mind'));

  test("fails the work if it would undo another transaction's write, even if the error is caught", async () => {
    const work = async (tx: SqlServerTx) => {
      const orm = await open(tx);
      await orm
        .transaction(() => orm.transaction(async (insert) => insert('row-a')).then(decline))
        .catch(() => {});
    };
    await expect(sent(work)).rejects.toThrow(TransactionError);
  });

  test('or a write from outside', async () => {
    const work = async (tx: SqlServerTx) => {
      const orm = await open(tx);
      await orm.transaction(async () => orm.insert('row-a').then(decline)).catch(() => {});
    };
    await expect(sent(work)).rejects.toThrow(TransactionError);
  });
});

describe('beside a nested transaction', () => {
  const beside = (inside: string, outside: string, end: string) => async (tx: SqlServerTx) => {
    const db = knex({ client: 'mssql', connectionPool: asPool(tx) });
    const trx = await db.transaction();
    await trx.raw(inside);
    await db.raw(outside).catch(() => {});
    await trx[end]();
  };

  test('a read does no harm', async () => {
    expect(await sent(beside('SELECT 1', 'SELECT * FROM orders', 'rollback'))).toMatch(
      /ROLLBACK TRAN, commit$/,
    );
  });

  test("no statement runs with that transaction's session context", async () => {
    const work = beside("EXEC sp_set_session_context 'tenant', 'acme'", 'SELECT * FROM orders', 'commit');
    await expect(sent(work)).rejects.toThrow(errorWith('RELAYBOX_TRANSACTION', /nested.*settings/));
  });
});

test('BEGIN TRANSACTION through tx.query opens a savepoint', async () => {
  const work = (tx: SqlServerTx) => {
    const insert = (id: string) => tx.query('INSERT orders VALUES (@p1)', [id]);
    return nestedWork({
      insert,
      transaction: (inner) =>
        tx
          .query('BEGIN TRAN;', [])
          .then(() => inner(insert))
          .then(
            () => tx.query('COMMIT', []),
            () => tx.query('ROLLBACK TRANSACTION', []),
          ),
    });
  };
  expect(await sent(work)).toBe(NESTED);
});

describe('after a rollback by the server', () => {
  const knexOn = (tx: SqlServerTx) => knex({ client: 'mssql', connectionPool: asPool(tx) });
  const transactions: Record<string, Work> = {
    "Knex's transaction in another": (tx) =>
      knexOn(tx).transaction((outer) => outer.transaction((inner) => inner.raw('INSERT victim'))),
    "Knex's transaction whose rollback waits behind the victim": (tx) =>
      knexOn(tx).transaction(async (trx) => {
        tx.query('INSERT victim', []).catch(() => undefined);
        await trx.rollback(Object.assign(new Error('Changed my mind'), { number: 1205 }));
      }),
    async "Kysely's savepoint"(tx) {
      const db = new Kysely<{ victim: { id: number } }>({ dialect: new MssqlDialect(kyselyConfig(tx)) });
      const trx = await (await db.startTransaction().execute()).savepoint('mine').execute();
      try {
        await trx.insertInto('victim').values({ id: 1 }).execute();
      } finally {
        await trx.rollbackToSavepoint('mine').execute();
        await trx.rollback().execute();
      }
    },
  };
  for (const [name, open] of Object.entries(sqlServerOrms))
    transactions[`${name}'s transaction`] = async (tx) =>
      (await open(tx)).transaction(async (insert) => insert('victim'));

  /** Only the first victim is one. */
  function start() {
    let victims = 0;
    return entryServer(['victim', 'later'], ({ includes }) =>
      includes('victim') && ++victims === 1 ? { error: 1205, ended: 'rollback' } : undefined,
    );
  }

  describe.each(Object.entries(transactions))('%s', (_, work) => {
    test('throws the error that caused it', async () => {
      const { settings } = await start();
      await expect(sqlServerEntries.withTransaction(work, settings)).rejects.toMatchObject({ number: 1205 });
    });

    test('ends a loop that tries again for as long as the deadlock is among the causes', async () => {
      const { settings } = await start();
      const deadlocked = (error) => error !== undefined && (error.number === 1205 || deadlocked(error.cause));
      let tries = 0;
      const retrying: Work = (tx) =>
        work(tx).catch((error) => {
          return deadlocked(error) && ++tries < 10 ? retrying(tx) : Promise.reject(error);
        });
      await expect(sqlServerEntries.withTransaction(retrying, settings)).rejects.toThrow();
      expect([1, 2]).toContain(tries);
    });

    test('lets nothing follow, even if that error is caught', async () => {
      const { settings, sent } = await start();
      const goOn: Work = async (tx) => {
        await work(tx).catch(() => undefined);
        await tx.query('INSERT later', []).catch(() => undefined);
      };
      await expect(sqlServerEntries.withTransaction(goOn, settings)).rejects.toThrow(TransactionError);
      expect(sent()).toBe('victim');
    });
  });

  test.each(Object.keys(sqlServerOrms))(
    "a handler runs %s's deadlocked transaction again at once",
    async (name) => {
      const { settings, sent } = await start();
      await sqlServerEntries['a handler'](transactions[`${name}'s transaction`], settings);
      expect(sent()).toBe('victim, victim, commit');
    },
  );
});
