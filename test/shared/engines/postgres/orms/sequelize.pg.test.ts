import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { DataTypes, QueryTypes, Sequelize } from 'sequelize';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import {
  closeConnections,
  sequelizeOn,
  withTransaction,
} from '../../../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const [db, other] = await Promise.all([createMigratedDatabase(), createMigratedDatabase()]);
afterAll(() => closeConnections().then(() => Promise.all([db.drop(), other.drop()])));

function unconnected(options = {}): Sequelize {
  const sequelize = new Sequelize({ dialect: 'postgres', logging: false, ...options });
  sequelize.addHook('beforeConnect', () => Promise.reject(new Error('Sequelize tried to connect')));
  return sequelize;
}

function service(sequelize = unconnected()) {
  return (work, { url } = db) =>
    withTransaction(async ({ tx }) => await work(await sequelizeOn(sequelize, tx), tx), {
      settings: readSettings({ RELAYBOX_DATABASE_URL: url }),
    });
}

const one = (handle, text: string) => handle.query(text, { type: QueryTypes.SELECT, plain: true });

test('the query interface changes tables and enums in the transaction, and reads the new type', async () => {
  const run = service();
  const moods = (...values: string[]) => ({ moods: DataTypes.ARRAY(DataTypes.ENUM(...values)) });
  const read = await run(async (handle) => {
    await handle.getQueryInterface().createTable('people', moods('glad'));
    await handle.getQueryInterface().createTable('people', moods('glad', 'sad'));
    await handle.query("INSERT INTO people VALUES ('{glad}')");
    return await one(handle, 'SELECT * FROM people');
  });
  expect(read).toEqual({ moods: ['glad'] });
  await run((handle) =>
    handle
      .getQueryInterface()
      .dropTable('people')
      .then(() => Promise.reject('no')),
  ).catch(String);
  expect((await db.pool.query('SELECT FROM people')).rowCount).toBe(1);
});

test('one instance reads the enums of two databases', async () => {
  const run = service();
  for (const each of [db, other]) {
    await each.pool.query("CREATE TYPE size AS ENUM ('big')");
    expect(await run((handle) => one(handle, "SELECT '{big}'::size[] AS sizes"), each)).toEqual({
      sizes: ['big'],
    });
  }
});

test('tx keeps its own parsers, and can set the isolation level after the call', async () => {
  const read = await service()(async (handle, tx) => {
    await tx.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
    const text = 'SELECT current_date AS day';
    return [(await one(handle, text)).day, (await tx.query(text)).rows[0].day];
  });
  expect(read).toEqual([expect.any(String), expect.any(Date)]);
});

test("a process's first statement can set the isolation level", async () => {
  const read = await service()(async (handle) => {
    await handle.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
    return await one(handle, 'SHOW transaction_isolation');
  });
  expect(read).toEqual({ transaction_isolation: 'serializable' });
});

test('an enum that the instance has created again is still read as one', async () => {
  const sequelize = new Sequelize(db.url, { logging: false });
  onTestFinished(() => sequelize.close());
  const Pet = sequelize.define('pets', { kinds: DataTypes.ARRAY(DataTypes.ENUM('cat')) });
  for (const _ of [1, 2]) {
    await db.pool.query('DROP TABLE IF EXISTS pets; DROP TYPE IF EXISTS enum_pets_kinds');
    await Pet.sync();
    await Pet.create({ kinds: ['cat'] });
    expect(await service(sequelize)((handle) => one(handle, 'SELECT kinds FROM pets'))).toEqual({
      kinds: ['cat'],
    });
  }
});

test('a transaction works with prependSearchPath', async () => {
  await db.pool.query('CREATE SCHEMA acme; CREATE TABLE acme.notes (id int)');
  const run = service(unconnected({ dialectOptions: { prependSearchPath: true } }));
  await run((handle) =>
    handle.transaction((transaction) =>
      handle.query('INSERT INTO notes VALUES (1)', { transaction, searchPath: 'acme' }),
    ),
  );
  expect((await db.pool.query('SELECT FROM acme.notes')).rowCount).toBe(1);
});

test('refuses a hook for each borrowed connection, unless the call accepts the skip', async () => {
  const afterPoolAcquire = vi.fn();
  const sequelize = unconnected({ hooks: { afterPoolAcquire } });
  const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
  const select = (options?: object) =>
    withTransaction(async ({ tx }) => (await sequelizeOn(sequelize, tx, options)).query('SELECT 1'), {
      settings,
    });
  await expect(select()).rejects.toThrow(/afterPoolAcquire.*SET LOCAL.*skipHook/);
  await select({ skipHook: true });
  expect(afterPoolAcquire).not.toHaveBeenCalled();
});

test("a query ignores another message's transaction that useCLS offers, and joins its own", async () => {
  const storage = new AsyncLocalStorage<Map<string, unknown>>();
  Sequelize.useCLS({
    run: (work) => storage.run(new Map(), work),
    bind: (work) => work,
    get: (key) => storage.getStore()?.get(key),
    set: (key, value) => storage.getStore()?.set(key, value),
  });
  onTestFinished(() => void Reflect.deleteProperty(Sequelize, '_cls'));
  await db.pool.query('CREATE TABLE orders (id text)');
  const run = service();
  const insert = (handle, id: string) => handle.query(`INSERT INTO orders VALUES ('${id}')`);
  const [context, written] = [Promise.withResolvers<AsyncResource>(), Promise.withResolvers<void>()];
  await Promise.all([
    run((handle) =>
      handle
        .transaction(async () => {
          await insert(handle, 'undone');
          context.resolve(new AsyncResource('limiter'));
          await written.promise;
          throw new Error('on purpose');
        })
        .catch(String),
    ),
    run(async (handle) =>
      (await context.promise).runInAsyncScope(() => insert(handle, 'kept')).finally(written.resolve),
    ),
  ]);
  expect((await db.pool.query('SELECT id FROM orders')).rows).toEqual([{ id: 'kept' }]);
});

test.each([
  ['nothing', undefined],
  ['the class', Sequelize],
  ['an instance for SQL Server', new Sequelize({ dialect: 'mssql' })],
  [
    'Sequelize 7',
    {
      get connectionManager() {
        throw new Error('moved');
      },
    },
  ],
])('refuses %s', async (_, given) => {
  await expect(sequelizeOn(given, {})).rejects.toMatchObject({ name: 'ConfigurationError' });
});
