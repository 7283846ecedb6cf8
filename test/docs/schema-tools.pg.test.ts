import { EntitySchema, MikroORM, type Options } from '@mikro-orm/postgresql';
import { DataTypes, Sequelize } from 'sequelize';
import { DataSource, EntitySchema as TypeOrmEntity } from 'typeorm';
import { expect, inject, onTestFinished, test } from 'vitest';
import { FileRecord } from '../../shared/migrations/apply/record.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { cli } from '../support/cli.ts';
import { extract } from '../support/guides.ts';

const block = (file: string) => import(`${extract('../migrations')}/${file}`);
const columns = { id: { type: 'text', primary: true } } as const;

async function mikroOrm(clientUrl: string, options: Partial<Options> = {}) {
  const entities = [new EntitySchema({ name: 'Order', tableName: 'orders', properties: columns })];
  const orm = new MikroORM({ ...options, clientUrl, entities });
  await orm.schema.update().finally(() => orm.close());
}

const tools = {
  "MikroORM with the manual's settings": async (url: string) =>
    mikroOrm(url, (await block('mikro-orm.config.ts')).default),
  async TypeORM(url: string) {
    const entities = [new TypeOrmEntity({ name: 'orders', columns })];
    await (
      await new DataSource({ type: 'postgres', url, entities, synchronize: true }).initialize()
    ).destroy();
  },
  async Sequelize(url: string) {
    const sequelize = new Sequelize(url, { logging: false });
    sequelize.define('orders', { id: { type: DataTypes.TEXT, primaryKey: true } }, { timestamps: false });
    await sequelize.sync({ alter: true }).finally(() => sequelize.close());
  },
};

async function installed(schema: string) {
  const box = await testRelaybox({ url: inject('postgresUrl'), tables: { schema } });
  onTestFinished(() => box.close());
  const objects = async () =>
    (
      await box.query<{ name: string }>(
        `SELECT relname AS name FROM pg_class WHERE relnamespace = $1::regnamespace AND relname !~ '^(orders|PK_)'
         UNION ALL SELECT proname FROM pg_proc WHERE pronamespace = $1::regnamespace ORDER BY 1`,
        [schema],
      )
    ).map(({ name }) => name);
  return { box, objects, before: await objects() };
}

test.each(['relaybox', 'public'])('the tools leave Relaybox whole in the schema %s', async (schema) => {
  const { box, objects, before } = await installed(schema);
  for (const [name, run] of Object.entries(tools)) {
    await run(box.url);
    await box.query('DROP TABLE orders');
    expect(await objects(), name).toEqual(before);
  }
});

test("MikroORM's defaults drop the tables of another schema, and migrate creates them again", async () => {
  const { box, objects, before } = await installed('relaybox');
  await expect(mikroOrm(box.url)).rejects.toThrow('cannot drop schema');
  expect(await objects()).not.toContain('outbox_messages');
  expect(await cli(['migrate', '--schema', 'relaybox', '--url', box.url])).toMatchObject({ code: 0 });
  expect(await objects()).toEqual(before);
});

test("the manual's lists and patterns cover every table and sequence", async () => {
  const { box } = await installed('public');
  await box.query(new FileRecord('public', 'Tables').createSql());
  const names = async (kind: string) =>
    (
      await box.query<{ relname: string }>(
        "SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind = $1",
        [kind],
      )
    )
      .map(({ relname }) => relname)
      .sort();
  const prisma = (await block('prisma.config.ts')).default;
  expect(prisma.tables.external.sort()).toEqual((await names('r')).map((name) => `public.${name}`));
  const sequences = Object.values(await block('relaybox-sequences.ts'));
  expect(sequences.map(({ seqName }) => seqName).sort()).toEqual(await names('S'));
  const { tablesFilter } = (await block('drizzle.config.ts')).default;
  const prefixes = tablesFilter.map((pattern: string) => pattern.slice(1, -1));
  expect((await names('r')).filter((name) => !prefixes.some((each) => name.startsWith(each)))).toEqual([]);
});
