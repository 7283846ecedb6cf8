/** What counts as a write when a producer returns a failure, or when middy skips its commit. */
import middy from '@middy/core';
import { defineEntity, MikroORM, p } from '@mikro-orm/postgresql';
import { afterAll, describe, expect, inject, test } from 'vitest';
import { mikroOrmManager, transactional, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: `
    CREATE TABLE shop (id text PRIMARY KEY, name text); INSERT INTO shop VALUES ('old', 'old');
    CREATE TABLE tag (id text PRIMARY KEY); INSERT INTO tag VALUES ('used'), ('spare');
    CREATE TABLE shop_tags (shop_id text, tag_id text); INSERT INTO shop_tags VALUES ('old', 'used');
    CREATE FUNCTION open_shop() RETURNS void LANGUAGE sql AS $$ INSERT INTO shop VALUES ('new', 'new') $$`,
});
afterAll(() => box.close());

const failure = new Error('No such shop');
const stored = () => box.query('SELECT name, (SELECT count(*)::int FROM shop_tags) AS tags FROM shop');
const UNCHANGED = [{ name: 'old', tags: 1 }];
const nameOf = ({ name }: Error) => name;

async function returnFailureAfter(work): Promise<unknown> {
  const returned = withTransaction(({ tx }) => work(tx).then(() => failure), { context: box.context() });
  return await returned.catch(nameOf);
}

test.each([
  'SELECT * FROM shop',
  "SELECT 'NOTIFY, or pg_notify'",
  "SET LOCAL app.tenant = 'a'; SELECT * FROM shop",
  "UPDATE shop SET name = 'new' WHERE id = 'missing'",
])('a returned failure is passed on after %s', async (text) => {
  expect(await returnFailureAfter((tx) => tx.query(text))).toBe(failure);
});

test.each([
  'SELECT open_shop()',
  'WITH gone AS (DELETE FROM shop RETURNING id) SELECT * FROM gone',
  'SELECT * FROM shop FOR UPDATE',
  'NOTIFY shops',
  "SELECT pg_catalog.pg_notify('shops', '')",
  'DO $$ BEGIN NOTIFY shops; END $$',
  'SELECT open_shop(); SELECT 1 / 0',
])('a returned failure is refused after %s', async (text) => {
  expect(await returnFailureAfter((tx) => tx.query(text).catch(() => undefined))).toBe('WrongReturn');
  expect(await stored()).toEqual(UNCHANGED);
});

describe('MikroORM', () => {
  const Tag = defineEntity({
    name: 'Tag',
    properties: { id: p.text().primary(), shops: () => p.manyToMany(Shop).mappedBy('tags') },
  });
  const Shop = defineEntity({
    name: 'Shop',
    properties: { id: p.text().primary(), name: p.text(), tags: () => p.manyToMany(Tag) },
  });
  const orm = new MikroORM({ entities: [Shop, Tag], dbName: 'unused' });
  const on = (work) => async (tx) => await work(await mikroOrmManager(orm, tx));
  const load = (em) => em.findOne(Shop, 'old', { populate: ['tags.shops'] });
  const create = (em) => em.create(Shop, { id: 'new', name: 'new' });

  const changes = {
    'a new entity': create,
    "a fork's new entity": (em) => create(em.fork()),
    'a removed reference': (em) => em.remove(em.getReference(Shop, 'old')),
    'a changed reference': (em) => Object.assign(em.getReference(Shop, 'old'), { name: 'new' }),
    'a changed entity': async (em) => Object.assign(await load(em), { name: 'new' }),
    'a changed collection': async (em) => (await load(em)).tags.add(em.getReference(Tag, 'spare')),
  };

  function route(work, response: unknown, after = (_request): unknown => undefined): Promise<unknown> {
    const handler = middy()
      .use(transactional())
      .use({ after })
      .handler((_, { relaybox }) => on(work)(relaybox.tx).then(() => response));
    return handler({}, box.context());
  }
  const respondEarly = ({ response }) => ({ ...response });

  describe.each(Object.entries(changes))('%s that is not flushed', (_, change) => {
    test('is refused with a returned failure', async () => {
      expect(await returnFailureAfter(on(change))).toBe('WrongReturn');
      expect(await route(change, failure).catch(nameOf)).toBe('WrongReturn');
      expect(await stored()).toEqual(UNCHANGED);
    });

    test('fails a request whose commit middy skips', async () => {
      await expect(route(change, { statusCode: 201 }, respondEarly)).rejects.toThrow('skipped the commit');
      expect(await stored()).toEqual(UNCHANGED);
    });

    test('fails a batch that reports failed records', async () => {
      await expect(route(change, { batchItemFailures: [{}] })).rejects.toThrow('share one transaction');
      expect(await stored()).toEqual(UNCHANGED);
    });
  });

  test.each([
    ['has only read', load],
    ['has only made a reference', (em) => em.getReference(Shop, 'old')],
    ['was cleared', (em) => create(em) && em.clear()],
  ])('a manager that %s lets a returned failure pass', async (_, work) => {
    expect([await returnFailureAfter(on(work)), await stored()]).toEqual([failure, UNCHANGED]);
  });

  test('a manager without changes lets a hook respond early', async () => {
    expect(await route(() => undefined, { statusCode: 200 }, respondEarly)).toEqual({ statusCode: 200 });
  });
});
