/** What the real driver and ORMs of SQL Server put on the wire after the work has returned. This server runs no SQL. */
import knex from 'knex';
import { Kysely, MssqlDialect, sql } from 'kysely';
import { describe, expect, test } from 'vitest';
import { asPool, kyselyConfig, type SqlServerTx } from '../../../shared/lambda/sqlserver/index.ts';
import { justAfter } from '../../support/just-after.ts';
import { entryServer, sqlServerEntries } from '../../support/sqlserver-entries.ts';

type Send = (tx: SqlServerTx, text: string) => PromiseLike<unknown>;

const MARKS = ['awaited', 'looked', 'forgotten'];
const ignore = () => undefined;

const senders: Record<string, Send> = {
  'tx.query': (tx, text) => tx.query(text, []),
  'tx.request()': (tx, text) => tx.request().query(text),
  'a callback': (tx, text) =>
    new Promise((resolve, reject) =>
      tx.request().query(text, (error) => (error ? reject(error) : resolve(0))),
    ),
  Knex: (tx, text) => knex({ client: 'mssql', connectionPool: asPool(tx) }).raw(text),
  Kysely: (tx, text) => sql.raw(text).execute(new Kysely({ dialect: new MssqlDialect(kyselyConfig(tx)) })),
};

describe.each(Object.entries(senders))('%s', (_, send) => {
  describe.each(Object.entries(sqlServerEntries))('just after %s', (_, enter) => {
    async function leaveBehind(use: (tx: SqlServerTx) => unknown): Promise<string> {
      const { settings, sent } = await entryServer(MARKS, undefined);
      const work = async (tx: SqlServerTx) => {
        await tx.query('INSERT awaited', []);
        justAfter(() => use(tx)).catch(ignore);
      };
      await enter(work, settings).catch(ignore);
      return sent();
    }

    test('a write commits nothing', async () => {
      expect(await leaveBehind((tx) => send(tx, 'INSERT forgotten'))).toBe('awaited');
    });

    test('a write that follows a read commits nothing', async () => {
      const use = (tx: SqlServerTx) => send(tx, 'SELECT looked').then(() => send(tx, 'INSERT forgotten'));
      expect(await leaveBehind(use)).toBe('awaited, looked');
    });

    test('a union that begins with a bracket is a read', async () => {
      const use = (tx: SqlServerTx) => send(tx, '(SELECT looked) UNION (SELECT 1)');
      expect(await leaveBehind(use)).toBe('awaited, looked, commit');
    });

    test("a read is run, and the work commits without a timer's write", async () => {
      const use = (tx: SqlServerTx) => {
        setImmediate(() => send(tx, 'INSERT forgotten').then(ignore, ignore));
        return send(tx, 'SELECT looked WITH (NOLOCK)');
      };
      expect(await leaveBehind(use)).toBe('awaited, looked, commit');
    });
  });
});
