import { defineEntity, MikroORM, p } from '@mikro-orm/postgresql';
import pg from 'pg';
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  closeConnections,
  mikroOrmManager,
  withTransaction,
} from '../../../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const db = await createMigratedDatabase();
await db.pool.query(
  'CREATE TABLE shop (id text PRIMARY KEY); CREATE TABLE aisle (id text PRIMARY KEY, shop_id text)',
);
beforeEach(() => db.pool.query('DELETE FROM shop; DELETE FROM aisle'));
afterAll(() => closeConnections().then(db.drop));
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });

const Shop = defineEntity({
  name: 'Shop',
  properties: { id: p.text().primary(), aisles: () => p.oneToMany(Aisle).mappedBy('shop') },
});
const Aisle = defineEntity({
  name: 'Aisle',
  properties: { id: p.text().primary(), shop: () => p.manyToOne(Shop).ref() },
});

function ormWith(options = {}) {
  const orm = new MikroORM({ entities: [Shop, Aisle], clientUrl: db.url, ...options });
  onTestFinished(() => orm.close());
  return orm;
}

const run = (orm, work, options?) =>
  withTransaction(async ({ tx }) => await work(await mikroOrmManager(orm, tx, options), tx), { settings });

test('every way to read stays in the transaction, although the ORM has connections and a replica', async () => {
  const onCreateConnection = vi.fn();
  const orm = ormWith({ replicas: [{ clientUrl: db.url }], onCreateConnection });
  const counts = await run(orm, async (em) => {
    em.create(Shop, { id: 'a', aisles: [{ id: 'b' }] });
    await em.flush();
    const shop = await em.fork().findOne(Shop, 'a');
    const aisle = await em.fork().getRepository(Aisle).findOne('b');
    return [
      await shop.aisles.loadCount(),
      (await shop.aisles.load()).length,
      [await aisle.shop.loadOrFail()].length,
      await em.createQueryBuilder(Shop).getCount(),
      (await em.getKysely().selectFrom('shop').selectAll().execute()).length,
      (await em.getConnection('read').execute('SELECT FROM shop')).length,
    ];
  });
  expect(counts).toEqual([1, 1, 1, 1, 1, 1]);
  expect(onCreateConnection).not.toHaveBeenCalled();
});

test("the manager has the ORM's filters, subscribers and parsers, and tx keeps its own", async () => {
  const types = new pg.TypeOverrides();
  types.setTypeParser(20, BigInt);
  const orm = ormWith({ driverOptions: { types } });
  const afterCreate = vi.fn();
  orm.em.getEventManager().registerSubscriber({ afterCreate });
  orm.em.addFilter({ name: 'open', cond: { id: { $ne: 'closed' } }, entity: [Shop] });
  const read = await run(orm, async (em, tx) => {
    await em.persist(['open', 'closed'].map((id) => em.create(Shop, { id }))).flush();
    const text = 'SELECT 1::bigint AS n';
    return [(await em.fork().findAll(Shop)).length, await em.execute(text), (await tx.query(text)).rows];
  });
  expect(read).toEqual([1, [{ n: 1n }], [{ n: '1' }]]);
  expect(afterCreate).toHaveBeenCalledTimes(2);
});

test('the schema in the URL counts before the ORM has connected', async () => {
  await db.pool.query('CREATE SCHEMA acme; CREATE TABLE acme.shop (id text)');
  await run(ormWith({ clientUrl: `${db.url}?schema=acme` }), (em) => em.insert(Shop, { id: 'a' }));
  expect((await db.pool.query('SELECT FROM acme.shop')).rowCount).toBe(1);
});

test('refuses a hook for each borrowed connection, unless the call accepts the skip', async () => {
  const orm = ormWith({ onReserveConnection() {} });
  const insert = (em) => em.insert(Shop, { id: 'a' });
  await expect(run(orm, insert)).rejects.toThrow(/onReserveConnection.*SET LOCAL.*skipHook/);
  await expect(run(orm, insert, { skipHooks: true })).rejects.toThrow('skipHooks');
  expect((await db.pool.query('TABLE shop')).rows).toEqual([]);
  await run(orm, insert, { skipHook: true });
  expect((await db.pool.query('TABLE shop')).rows).toEqual([{ id: 'a' }]);
});

test('refuses settings that would stay on the connection', async () => {
  await expect(run(ormWith({ sessionContext: 'connection' }), String)).rejects.toThrow(
    "Set it to 'transaction'",
  );
});

test.each([
  ['nothing', () => undefined],
  ['an entity manager', () => ormWith().em],
  ['another ORM', () => ({ em: { fork() {} } })],
])('refuses %s', async (_, given) => {
  await expect(run(given(), String)).rejects.toMatchObject({ name: 'ConfigurationError' });
});
