/** Each ORM with a schema of 100 tables, on its own pool and on `tx`. Its work is to insert a row, and to read it. */
import { MikroORM, EntitySchema as MikroSchema } from '@mikro-orm/postgresql';
import { PrismaPg } from '@prisma/adapter-pg';
import { eq, relations } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import knex from 'knex';
import { Kysely, PostgresDialect } from 'kysely';
import type pg from 'pg';
import { DataTypes, Sequelize } from 'sequelize';
import { DataSource, EntitySchema } from 'typeorm';
import {
  asPool,
  mikroOrmManager,
  type PostgresTx,
  prismaOn,
  sequelizeOn,
  typeOrmManager,
} from '../../../shared/lambda/postgres/index.ts';
import { generatePrisma } from '../../support/prisma.ts';
import { type Bench, poolFor, upTo } from '../scenario.ts';

export interface OrmContender {
  /** In a transaction of the ORM's own. */
  own(id: string): PromiseLike<unknown>;
  on(tx: PostgresTx, id: string): PromiseLike<unknown>;
}

const TABLES = upTo(100).map((n) => `t${n}`);
const COLUMNS = upTo(9).map((n) => `c${n}`);

/** The work uses only the first table. */
export const FIRST_TABLE = `CREATE TABLE t0 (id text PRIMARY KEY, ${COLUMNS.map((name) => `${name} text`)})`;

const columns = <Column>(column: () => Column) => Object.fromEntries(COLUMNS.map((name) => [name, column()]));

export const orms: Record<string, (bench: Bench, url: string) => Promise<OrmContender>> = {
  async Drizzle(bench, url) {
    const table = (name: string) => pgTable(name, { id: text().primaryKey(), ...columns(text) });
    const schema = Object.fromEntries(TABLES.map((name) => [name, table(name)]));
    // Drizzle reads all relations for each new instance.
    for (const name of TABLES.slice(1)) {
      const link = { fields: [schema[name].c0], references: [schema.t0.id] };
      schema[`${name}Relations`] = relations(schema[name], ({ one }) => ({ parent: one(schema.t0, link) }));
    }
    async function work(db, id: string) {
      await db.insert(schema.t0).values({ id });
      await db.query.t0.findFirst({ where: eq(schema.t0.id, id) });
    }
    const db = drizzle({ client: poolFor(bench, url), schema });
    return {
      own: (id) => db.transaction((inner) => work(inner, id)),
      on: (tx, id) => work(drizzle({ client: asPool(tx), schema }), id),
    };
  },

  async Knex(bench, url) {
    async function work(db, id: string) {
      await db('t0').insert({ id });
      await db('t0').where({ id }).first();
    }
    const db = knex({ client: 'pg', connection: url });
    bench.defer(() => db.destroy());
    return {
      own: (id) => db.transaction((inner) => work(inner, id)),
      on: (tx, id) => work(knex({ client: 'pg', version: '17', connectionPool: asPool(tx) }), id),
    };
  },

  async Kysely(bench, url) {
    async function work(db, id: string) {
      await db.insertInto('t0').values({ id }).execute();
      await db.selectFrom('t0').selectAll().where('id', '=', id).execute();
    }
    const on = (pool: pg.Pool) => new Kysely({ dialect: new PostgresDialect({ pool }) });
    const db = on(poolFor(bench, url));
    return {
      own: (id) => db.transaction().execute((inner) => work(inner, id)),
      on: (tx, id) => work(on(asPool(tx)), id),
    };
  },

  async MikroORM(bench, clientUrl) {
    const properties = () => ({
      id: { type: 'text', primary: true },
      ...columns(() => ({ type: 'text', nullable: true })),
    });
    const entities = TABLES.map((name) => new MikroSchema({ name, properties: properties() }));
    async function work(em, id: string) {
      await em.persist(em.create(entities[0], { id })).flush();
      await em.findOne(entities[0], id, { refresh: true });
    }
    const orm = new MikroORM({ entities, clientUrl, ensureDatabase: false });
    bench.defer(() => orm.close());
    return {
      own: (id) => orm.em.fork().transactional((inner) => work(inner, id)),
      on: async (tx, id) => await work(await mikroOrmManager(orm, tx), id),
    };
  },

  async Prisma(bench, url) {
    const fields = COLUMNS.map((name) => `${name} String?\n`).join('');
    const models = TABLES.map((name) => `model ${name} {\nid String @id\n${fields}}\n`);
    const { folder, remove } = await generatePrisma(models.join(''));
    bench.defer(remove);
    const { PrismaClient } = await import(`${folder}/generated/client.ts`);
    async function work(prisma, id: string) {
      await prisma.t0.create({ data: { id } });
      await prisma.t0.findUnique({ where: { id } });
    }
    const newClient = (pool: pg.Pool) => new PrismaClient({ adapter: new PrismaPg(pool) });
    const prisma = newClient(poolFor(bench, url));
    return {
      own: (id) => prisma.$transaction((inner) => work(inner, id)),
      on: async (tx, id) => await work(await prismaOn(newClient, tx), id),
    };
  },

  async Sequelize(bench, url) {
    const sequelize = new Sequelize(url, { logging: false });
    bench.defer(() => sequelize.close());
    const attributes = () => ({
      id: { type: DataTypes.TEXT, primaryKey: true },
      ...columns(() => DataTypes.TEXT),
    });
    const [first] = TABLES.map((name) =>
      sequelize.define(name, attributes(), { timestamps: false, tableName: name }),
    );
    const work = (db: Sequelize, id: string) =>
      db.transaction(async (transaction) => {
        await first.create({ id }, { transaction });
        await first.findByPk(id, { transaction });
      });
    return {
      own: (id) => work(sequelize, id),
      on: async (tx, id) => await work(await sequelizeOn(sequelize, tx), id),
    };
  },

  async TypeORM(bench, url) {
    const all = () => ({
      id: { type: 'text', primary: true },
      ...columns(() => ({ type: 'text', nullable: true })),
    });
    const entities = TABLES.map((name) => new EntitySchema({ name, columns: all() }));
    async function work(manager, id: string) {
      await manager.insert(entities[0], { id });
      await manager.findOneBy(entities[0], { id });
    }
    const source = await new DataSource({ type: 'postgres', url, entities }).initialize();
    bench.defer(() => source.destroy());
    return {
      own: (id) => source.transaction((inner) => work(inner, id)),
      on: async (tx, id) => await work(await typeOrmManager(source, tx), id),
    };
  },
};
