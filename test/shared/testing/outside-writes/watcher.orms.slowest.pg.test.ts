import { defineEntity, MikroORM, p } from '@mikro-orm/postgresql';
import pg from 'pg';
import { DataTypes, Sequelize } from 'sequelize';
import { afterAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { asPool, inboxHandler } from '../../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../../shared/testing/index.ts';
import { orms, prisma } from '../../../support/orms.ts';
import { generatePrisma } from '../../../support/prisma.ts';

const generated = await generatePrisma();
const box = await testRelaybox({ url: inject('postgresUrl'), migrations: 'CREATE TABLE orders (id text)' });
afterAll(() => Promise.all([box.close(), generated.remove()]));

const onPg = (db) => ({
  insert: (id) => db.query('INSERT INTO orders VALUES ($1)', [id]),
  run: (text) => db.query(text),
  async transaction(work) {
    const client = await db.connect();
    await client.query('BEGIN');
    await work(onPg(client));
    await client.query('COMMIT');
    client.release();
  },
});

/** The guide's test runs Sequelize and MikroORM on `asPool(tx)`. */
const libraries = [
  ...orms.filter(({ name }) => !/bare|mapper/.test(name)),
  await prisma(generated.folder),
  {
    name: 'pg',
    open(connectionString, max) {
      const pool = new pg.Pool({ connectionString, max }).on('error', () => {});
      return [onPg(pool), () => pool.end()];
    },
    inside: (tx) => onPg(asPool(tx)),
  },
  {
    name: 'Sequelize',
    open(url, max) {
      const db = new Sequelize(url, { dialectModule: pg, logging: false, pool: { max } });
      const Order = db.define(
        'orders',
        { id: { type: DataTypes.TEXT, primaryKey: true } },
        { timestamps: false },
      );
      const on = (transaction) => ({
        insert: (id) => Order.create({ id }, { transaction }),
        run: (text) => db.query(text),
        transaction: (work) => db.transaction((inner) => work(on(inner))),
      });
      return [on(undefined), () => db.close()];
    },
  },
  {
    name: 'MikroORM',
    open(clientUrl, max) {
      const Order = defineEntity({
        name: 'Order',
        tableName: 'orders',
        properties: { id: p.text().primary() },
      });
      const orm = new MikroORM({ entities: [Order], clientUrl, ensureDatabase: false, pool: { max } });
      const on = (manager) => ({
        insert(id) {
          const em = manager();
          em.create(Order, { id });
          return em.flush();
        },
        run: (text) => manager().execute(text),
        transaction: (work) => manager().transactional((em) => work(on(() => em))),
      });
      return [on(() => orm.em.fork()), () => orm.close()];
    },
  },
];

const ways = {
  'a statement': async (db) => await db.insert(crypto.randomUUID()),
  'a transaction': (db) => db.transaction(async (inner) => await inner.insert(crypto.randomUUID())),
};
const read = async (db) => await db.run('SELECT 1 AS one');

/** Handles one message of this type. */
async function handle(work, messageType: string = crypto.randomUUID()) {
  const handler = inboxHandler({ messageType }, async (_, { tx }) => void (await work(tx)));
  expect(await box.deliver(handler, messageType, {})).toMatchObject({ outcome: 'processed' });
}

describe.each(libraries)('$name', (library) => {
  async function open(max) {
    const [db, close] = await library.open(box.url, max);
    onTestFinished(close);
    return db;
  }

  describe.each(Object.entries(ways))('%s', (_, write) => {
    test.each(['cold', 'warm'])('on a %s pool of its own is rejected', async (state) => {
      const db = await open(3);
      if (state === 'warm') await handle(() => read(db));
      await expect(handle(() => write(db), 'writer')).rejects.toThrow('While handling "writer"');
    });

    test('on a contended pool names the writer, and not the reader that it waits for', async () => {
      const db = await open(1);
      const [holding, waiting, written] = [1, 2, 3].map(() => Promise.withResolvers());
      const reader = handle(async () => {
        await db.transaction(async () => {
          holding.resolve();
          await waiting.promise;
        });
        await read(db);
        await written.promise;
      });
      await holding.promise;
      const writer = handle(() => {
        setImmediate(waiting.resolve);
        return write(db).finally(written.resolve);
      }, 'writer');
      // The call that ends first reports it.
      const errors = (await Promise.allSettled([reader, writer])).flatMap(
        ({ reason }) => reason?.message ?? [],
      );
      // postgres.js pipelines, so both replies can come in one piece. The watcher then cannot tell, and stays silent.
      const answers = [['While handling "writer"'], ...(library.name.includes('postgres.js') ? [null] : [])];
      expect(answers).toContainEqual(errors.join().match(/While handling "[^"]+"/g));
    });

    if (library.inside) {
      test('on tx passes', async () => {
        await handle(async (tx) => write(await library.inside(tx)));
      });
    }
  });
});
