import { PrismaPg } from '@prisma/adapter-pg';
import { drizzle } from 'drizzle-orm/node-postgres';
import { type PgDatabase, type PgQueryResultHKT, pgTable, text } from 'drizzle-orm/pg-core';
import { drizzle as drizzleJs } from 'drizzle-orm/postgres-js';
import knex, { type Knex } from 'knex';
import { CamelCasePlugin, type Dialect, Kysely, PostgresDialect, sql } from 'kysely';
import { PostgresJSDialect } from 'kysely-postgres-js';
import pg from 'pg';
import postgres from 'postgres';
import { DataSource, type EntityManager, EntitySchema } from 'typeorm';
import {
  fromDrizzle,
  fromKnex,
  fromKysely,
  fromPrisma,
  fromTypeOrm,
  type PrismaTransaction,
  type SqlExecutor,
} from '../../shared/engines/postgres/index.ts';
import { asPool, type PostgresTx, typeOrmManager } from '../../shared/lambda/postgres/index.ts';

/** An ORM's root object or one of its transactions, reduced to what the tests do with it. */
export interface Session {
  insert(id: string): PromiseLike<unknown>;
  run(text: string): PromiseLike<unknown>;
  transaction<T>(work: (inner: Session) => Promise<T>): Promise<T>;
  executor(): SqlExecutor;
}

export interface Orm {
  readonly name: string;
  /** Opens the ORM on connections of its own. */
  open(url: string, max?: number): Promise<readonly [root: Session, close: () => Promise<unknown>]>;
  /** Opens it on a handler's transaction. */
  inside?(tx: PostgresTx): Promise<Session>;
}

const orders = pgTable('orders', { id: text().primaryKey() });
export const TypeOrmOrder = new EntitySchema<{ id: string }>({
  name: 'orders',
  columns: { id: { type: 'text', primary: true } },
});
const entitiesOnly = new DataSource({ type: 'postgres', entities: [TypeOrmOrder] });
type Tables = { orders: { id: string } };

interface Prisma extends PrismaTransaction {
  orders: { create(args: object): Promise<unknown> };
  $transaction?<T>(work: (tx: Prisma) => Promise<T>, options: object): Promise<T>;
}

let savepoints = 0;

/** For libraries that have no nested transactions of their own. */
async function bySavepoint<T>(
  run: (text: string) => PromiseLike<unknown>,
  work: () => Promise<T>,
): Promise<T> {
  const name = `inner_${++savepoints}`;
  await run(`SAVEPOINT ${name}`);
  return work().catch(async (error) => {
    await run(`ROLLBACK TO ${name}`);
    throw error;
  });
}

export const onDrizzle = (
  db: PgDatabase<PgQueryResultHKT>,
  executor = () => fromDrizzle(db as never),
): Session => ({
  insert: (id) => db.insert(orders).values({ id }),
  run: (text) => db.execute(text),
  transaction: (work) => db.transaction((tx) => work(onDrizzle(tx, () => fromDrizzle(tx)))),
  executor,
});

export const onKysely = (db: Kysely<Tables>): Session => ({
  insert: (id) => db.insertInto('orders').values({ id }).execute(),
  run: (text) => sql.raw(text).execute(db),
  transaction: (work) =>
    db.isTransaction
      ? bySavepoint(
          (text) => sql.raw(text).execute(db),
          () => work(onKysely(db)),
        )
      : db.transaction().execute((trx) => work(onKysely(trx))),
  executor: () => fromKysely(db),
});

export const onKnex = (db: Knex): Session => ({
  insert: (id) => db('orders').insert({ id }),
  run: (text) => db.raw(text),
  transaction: (work) => db.transaction((trx) => work(onKnex(trx))),
  executor: () => fromKnex(db),
});

export const onTypeOrm = (manager: EntityManager): Session => ({
  insert: (id) => manager.insert(TypeOrmOrder, { id }),
  run: (text) => manager.query(text),
  transaction: (work) => manager.transaction((inner) => work(onTypeOrm(inner))),
  executor: () => fromTypeOrm(manager),
});

export const onPrisma = (db: Prisma): Session => ({
  insert: (id) => db.orders.create({ data: { id } }),
  run: (text) => db.$queryRawUnsafe(text),
  transaction: (work) =>
    db.$transaction?.((tx) => work(onPrisma(tx)), { maxWait: 30_000, timeout: 30_000 }) ??
    bySavepoint(
      (text) => db.$queryRawUnsafe(text),
      () => work(onPrisma(db)),
    ),
  executor: () => fromPrisma(db),
});

const kysely = (dialect: Dialect) =>
  onKysely(new Kysely<Tables>({ dialect, plugins: [new CamelCasePlugin()] }));

/** Opens an ORM on a `pg` pool of its own. */
export function ownPool<Db>(make: (pool: pg.Pool) => Db) {
  return async (url: string, max?: number) => {
    const pool = new pg.Pool({ connectionString: url, max });
    pool.on('error', () => undefined);
    const db = make(pool);
    return [() => db, () => pool.end()] as const;
  };
}

function overPg(name: string, make: (pool: pg.Pool) => Session): Orm {
  return {
    name,
    async open(url, max) {
      const [session, close] = await ownPool(make)(url, max);
      return [session(), close];
    },
    inside: async (tx) => make(asPool(tx)),
  };
}

function overPostgresJs(name: string, make: (client: postgres.Sql) => Session): Orm {
  return {
    name: `${name} on postgres.js`,
    async open(url, max) {
      const client = postgres(url, { max: max ?? 10 });
      return [make(client), () => client.end()];
    },
  };
}

/** @param folder where `generatePrisma` put the client */
export async function prisma(folder: string): Promise<Orm> {
  const { PrismaClient } = await import(`${folder}/generated/client.ts`);
  return overPg('Prisma 7', (pool) => onPrisma(new PrismaClient({ adapter: new PrismaPg(pool) })));
}

export const orms: readonly Orm[] = [
  overPg('Drizzle', (pool) => onDrizzle(drizzle({ client: pool }))),
  {
    ...overPg('Drizzle on bare tx', (pool) => onDrizzle(drizzle({ client: pool }))),
    inside: async (tx) => onDrizzle(drizzle(tx)),
  },
  overPostgresJs('Drizzle', (client) => onDrizzle(drizzleJs({ client }))),
  overPg('Kysely', (pool) => kysely(new PostgresDialect({ pool }))),
  overPostgresJs('Kysely', (client) => kysely(new PostgresJSDialect({ postgres: client }))),
  overPg('Knex', (connectionPool) => onKnex(knex({ client: 'pg', connectionPool }))),
  overPg('Knex with a response mapper', (connectionPool) =>
    onKnex(knex({ client: 'pg', connectionPool, postProcessResponse: (result) => ({ data: result.rows }) })),
  ),
  {
    name: 'TypeORM',
    async open(url, max) {
      const source = await new DataSource({
        type: 'postgres',
        url,
        poolSize: max,
        entities: [TypeOrmOrder],
      }).initialize();
      return [onTypeOrm(source.manager), () => source.destroy()];
    },
    inside: async (tx) => onTypeOrm(await typeOrmManager(entitiesOnly, tx)),
  },
];
