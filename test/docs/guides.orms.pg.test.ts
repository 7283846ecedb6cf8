/** An ORM that ignores what it is given opens a pool from the PG variables. With those set, its writes would succeed there. */
import { cpSync, writeFileSync } from 'node:fs';
import { drizzle } from 'drizzle-orm/node-postgres';
import { afterAll, beforeEach, describe, expect, inject, test, vi } from 'vitest';
import { asPool, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { compile } from '../support/compile.ts';
import { extract, withSources } from '../support/guides.ts';
import { generatePrisma } from '../support/prisma.ts';
import { linkTool } from '../support/tools.ts';

/** The order "undone" fails Relaybox's transaction at its commit. On any other connection, it stays. */
const migrations = `
  CREATE TABLE orders (id text PRIMARY KEY);
  CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'refused at the commit'; END $$;
  CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON orders INITIALLY DEFERRED FOR EACH ROW
    WHEN (NEW.id = 'undone' AND current_setting('application_name') LIKE 'relaybox%') EXECUTE FUNCTION refuse();`;
const box = await testRelaybox({ url: inject('postgresUrl'), migrations });
const prisma = await generatePrisma();
afterAll(() => box.close().then(prisma.remove));

function project(): string {
  const folder = extract('use-an-orm');
  cpSync(`${prisma.folder}/generated`, `${folder}/generated`, { recursive: true });
  linkTool(folder, '@prisma/client');
  return folder;
}

const load = (name: string) => import(`${project()}/${name}.ts`);

const byHandler = (name: string) => async (id: string) => {
  const { outcome, reason } = await box.deliver((await load(name)).handler, 'order.placed', {}, { id });
  if (outcome !== 'processed') throw new Error(reason);
};

const byDrizzle = (argument) => (id: string) =>
  withTransaction(
    async ({ tx }) => {
      await drizzle(argument(tx)).execute(`INSERT INTO orders VALUES ('${id}')`);
    },
    { context: box.context() },
  );

const recipes = {
  Drizzle: async (id) => (await load('with-drizzle')).handler({ id }, box.context()),
  'drizzle({ client: tx })': byDrizzle((client) => ({ client })),
  'drizzle(tx)': byDrizzle((tx) => tx),
  'drizzle(asPool(tx))': byDrizzle(asPool),
  Kysely: byHandler('with-kysely'),
  Knex: byHandler('with-knex'),
  TypeORM: byHandler('with-typeorm'),
  Prisma: byHandler('with-prisma'),
  Sequelize: byHandler('with-sequelize'),
  MikroORM: byHandler('with-mikro-orm'),
};

const { hostname, port, username, password, pathname } = new URL(box.url);
const login = {
  PGHOST: hostname,
  PGPORT: port,
  PGUSER: username,
  PGPASSWORD: password,
  PGDATABASE: pathname.slice(1),
};

describe.each([
  ['name the database', login],
  // Without a host, a stray pool would try the developer's own server.
  ['lead nowhere', { PGHOST: prisma.folder }],
])('if the PG variables %s', (_, variables) => {
  beforeEach(async () => {
    await box.reset();
    await box.query('DELETE FROM orders');
    for (const [name, value] of Object.entries({ ...variables, RELAYBOX_DATABASE_URL: box.url }))
      vi.stubEnv(name, value);
    return () => vi.unstubAllEnvs();
  });

  test.each(Object.entries(recipes))(
    'a write of %s commits and rolls back with the transaction',
    async (_, place) => {
      await place('kept');
      await expect(place('undone')).rejects.toThrow('refused at the commit');
      expect(await box.query('SELECT id FROM orders')).toEqual([{ id: 'kept' }]);
    },
  );
});

test("Drizzle's recipe compiles, and fromDrizzle takes only a transaction", async () => {
  const folder = extract('use-an-orm');
  const program = `import './with-drizzle.ts';
    import { fromDrizzle } from 'relaybox/postgres';
    declare const db: import('drizzle-orm/node-postgres').NodePgDatabase;
    declare const js: import('drizzle-orm/postgres-js').PostgresJsDatabase;
    void db.transaction(async (tx) => fromDrizzle(tx));
    void js.transaction(async (tx) => fromDrizzle(tx));
    // @ts-expect-error
    fromDrizzle(db);`;
  writeFileSync(`${folder}/use.ts`, withSources(program));
  expect(await compile(`${folder}/use.ts`)).toBe('');
});

test("the ORMs' functions keep the types of the application's models", async () => {
  const folder = project();
  const program = `import './with-prisma.ts';
    import { mikroOrmManager, type PostgresTx, prismaOn, sequelizeOn } from 'relaybox/postgres/lambda';
    import type { PrismaClient } from './generated/client.ts';
    import { Order, orm } from './with-mikro-orm.ts';
    import { sequelize } from './with-sequelize.ts';
    declare const tx: PostgresTx;
    declare const client: PrismaClient;
    const prisma = await prismaOn(() => client, tx);
    // @ts-expect-error
    prisma.orders.create({ data: { id: 1 } });
    const extended = await prismaOn(() => client.$extends({ client: { own: () => 1 } }), tx);
    export const own: number = extended.own();
    const em: typeof orm.em = await mikroOrmManager(orm, tx);
    // @ts-expect-error
    em.create(Order, { id: 1 });
    export const db: typeof sequelize = await sequelizeOn(sequelize, tx);
    // @ts-expect-error
    await mikroOrmManager(orm.em, tx);
    // @ts-expect-error
    await prismaOn(client, tx);`;
  writeFileSync(`${folder}/use.ts`, withSources(program));
  expect(await compile(`${folder}/use.ts`)).toBe('');
});
