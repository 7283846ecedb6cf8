import { DataSource, type EntityManager, EntitySchema } from 'typeorm';
import { onTypeOrm, TypeOrmOrder } from '../../support/orms.ts';
import { type Library, withEntitiesOf } from '../library.ts';
import { ALL_THINGS, NEW_THING } from '../things.ts';

const mood = { type: 'enum', enum: ['glad', 'sad'], enumName: 'mood' } as const;

const Thing = new EntitySchema({
  name: 'things',
  columns: {
    id: { type: 'text', primary: true },
    day: { type: 'date' },
    local: { type: 'timestamp' },
    instant: { type: 'timestamptz' },
    clock: { type: 'time' },
    span: { type: 'interval' },
    amount: { type: 'numeric' },
    big: { type: 'bigint' },
    ratio: { type: 'float8' },
    flag: { type: 'boolean' },
    key: { type: 'uuid' },
    doc: { type: 'jsonb' },
    bytes: { type: 'bytea' },
    mood,
    moods: { ...mood, array: true },
    tags: { type: 'text', array: true },
    numbers: { type: 'integer', array: true },
    seats: { type: 'int4range' },
    stay: { type: 'tstzrange' },
  },
});

export const entities = [TypeOrmOrder, Thing];

export const typeOrmLibrary: Library<EntityManager> = {
  name: 'TypeORM',
  recipe: {
    file: 'with-typeorm.ts',
    write: /manager\.save\(Order, \{ id \}\)/,
    db: 'manager',
    edit: withEntitiesOf(import.meta.filename),
  },
  async open(url) {
    const source = await new DataSource({
      type: 'postgres',
      url,
      entities,
      installExtensions: false,
    }).initialize();
    return [() => source.manager, () => source.destroy()];
  },
  session: onTypeOrm,
  async useThings(manager) {
    const things = manager.getRepository(Thing);
    await things.save({ ...NEW_THING });
    await things.save({ ...(await things.findOneBy({ id: 'old' })), id: 'copy' });
    return [await things.find({ order: { id: 'ASC' } }), await manager.query(ALL_THINGS)];
  },
};
