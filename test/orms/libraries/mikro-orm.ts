import { defineEntity, type EntityManager, MikroORM, p } from '@mikro-orm/postgresql';
import { fromKysely } from '../../../shared/engines/postgres/index.ts';
import type { Session } from '../../support/orms.ts';
import { type Library, withEntitiesOf } from '../library.ts';
import { ALL_THINGS, NEW_THING } from '../things.ts';

export const Order = defineEntity({
  name: 'Order',
  tableName: 'orders',
  properties: { id: p.text().primary() },
});

const Thing = defineEntity({
  name: 'Thing',
  tableName: 'things',
  properties: {
    id: p.text().primary(),
    day: p.date(),
    local: p.datetime().columnType('timestamp(3)'),
    instant: p.datetime(),
    clock: p.time(),
    span: p.interval(),
    amount: p.decimal(),
    big: p.bigint(),
    ratio: p.double(),
    flag: p.boolean(),
    key: p.uuid(),
    doc: p.json(),
    bytes: p.blob(),
    mood: p.enum(['glad', 'sad']).nativeEnumName('mood'),
    moods: p.enum(['glad', 'sad']).array().nativeEnumName('mood'),
    tags: p.array(),
    numbers: p.array(Number),
    days: p.array().columnType('date[]'),
    seats: p.string().columnType('int4range'),
    stay: p.string().columnType('tstzrange'),
  },
});

export const entities = [Order, Thing];

function onMikroOrm(em: EntityManager): Session {
  return {
    insert: (id) => em.insert(Order, { id }),
    run: (text) => em.execute(text),
    transaction: (work) => em.transactional((inner) => work(onMikroOrm(inner))),
    executor: () => fromKysely(em.getTransactionContext()),
  };
}

export const mikroOrmLibrary: Library<EntityManager> = {
  name: 'MikroORM',
  recipe: {
    file: 'with-mikro-orm.ts',
    write: /em\.create\(Order, \{ id \}\);\s+await em\.flush\(\)/,
    db: 'em',
    edit: (code) => withEntitiesOf(import.meta.filename)(code).replace('em.create', 'await em.create'),
  },
  async open(clientUrl) {
    const orm = new MikroORM({ entities, clientUrl, ensureDatabase: false });
    return [() => orm.em.fork(), () => orm.close()];
  },
  session: onMikroOrm,
  async useThings(em) {
    em.create(Thing, { ...NEW_THING, big: BigInt(NEW_THING.big) });
    em.create(Thing, { ...(await em.findOne(Thing, 'old')), id: 'copy' });
    await em.flush();
    const orderBy = { id: 'asc' } as const;
    const found = await em.fork().getRepository(Thing).findAll({ orderBy });
    const streamed = await Array.fromAsync(em.fork().stream(Thing, { orderBy }));
    return [[...found, ...streamed].map((thing) => ({ ...thing })), await em.execute(ALL_THINGS)];
  },
};
