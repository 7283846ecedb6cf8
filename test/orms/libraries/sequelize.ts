import { DataTypes, QueryTypes, Sequelize, type Transaction } from 'sequelize';
import type { Session } from '../../support/orms.ts';
import type { Library } from '../library.ts';
import { ALL_THINGS, NEW_THING } from '../things.ts';

function defineModels(sequelize: Sequelize): Sequelize {
  const id = { type: DataTypes.TEXT, primaryKey: true };
  const columns = {
    day: DataTypes.DATEONLY,
    local: 'TIMESTAMP',
    instant: DataTypes.DATE,
    clock: DataTypes.TIME,
    span: 'INTERVAL',
    amount: DataTypes.DECIMAL,
    big: DataTypes.BIGINT,
    ratio: DataTypes.DOUBLE,
    flag: DataTypes.BOOLEAN,
    key: DataTypes.UUID,
    doc: DataTypes.JSONB,
    bytes: DataTypes.BLOB,
    mood: DataTypes.ENUM('glad', 'sad'),
    moods: 'mood[]',
    tags: DataTypes.ARRAY(DataTypes.TEXT),
    numbers: DataTypes.ARRAY(DataTypes.INTEGER),
    days: DataTypes.ARRAY(DataTypes.DATEONLY),
    seats: DataTypes.RANGE(DataTypes.INTEGER),
    stay: DataTypes.RANGE(DataTypes.DATE),
  };
  sequelize.define('orders', { id: { ...id } }, { timestamps: false });
  sequelize.define('things', { id: { ...id }, ...columns }, { timestamps: false });
  return sequelize;
}

/** A model works in `tx` only with a transaction, so the root uses the query interface. */
function onSequelize(db: Sequelize, transaction?: Transaction): Session {
  return {
    insert: (id) =>
      transaction
        ? db.models.orders.create({ id }, { transaction })
        : db.getQueryInterface().bulkInsert('orders', [{ id }]),
    run: (text) => db.query(text, { transaction, type: QueryTypes.SELECT }),
    transaction: (work) => db.transaction({ transaction }, (inner) => work(onSequelize(db, inner))),
    executor: () => ({
      query: async (text, bind) => ({
        rows: await db.query(text, { bind, transaction, type: QueryTypes.SELECT }),
      }),
    }),
  };
}

export const sequelizeLibrary: Library<Sequelize> = {
  name: 'Sequelize',
  recipe: {
    file: 'with-sequelize.ts',
    write: /db\.transaction\(.*\)/,
    db: 'db',
    prepare: ({ sequelize }) => defineModels(sequelize),
  },
  async open(url) {
    const sequelize = defineModels(new Sequelize(url, { logging: false }));
    return [() => sequelize, () => sequelize.close()];
  },
  session: onSequelize,
  async useThings(db) {
    const { things } = db.models;
    const read = await db.transaction(async (transaction) => {
      const ranges = { seats: [2, 9], stay: [NEW_THING.instant, null] };
      const defaults = { ...NEW_THING, ...ranges, moods: '{sad}' };
      const [created] = await things.findOrCreate({ where: { id: 'new' }, defaults, transaction });
      const old = await things.findByPk('old', { transaction });
      await things.create({ ...old.get(), id: 'copy' }, { transaction });
      return [created, ...(await things.findAll({ order: ['id'], transaction }))];
    });
    return [read.map((thing) => thing.get()), await db.query(ALL_THINGS, { type: QueryTypes.SELECT })];
  },
};
