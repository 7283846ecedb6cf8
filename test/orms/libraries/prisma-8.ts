import { pathToFileURL } from 'node:url';
import pg from 'pg';
import { ownPool, type Session } from '../../support/orms.ts';
import { toolPath } from '../../support/tools.ts';
import type { Library } from '../library.ts';
import { NEW_THING } from '../things.ts';

const dist = pathToFileURL(toolPath('@prisma/orm-postgres/dist'));
const RUNTIME = `${dist}/runtime.mjs`;
const { default: postgres } = await import(RUNTIME);
const { defineContract, postgres15, postgresDriver } = await import(`${dist}/contract-builder.mjs`);

/** A contract in TypeScript needs no command line, which `test/recipes` runs. */
export const contract = defineContract(
  { requiredCapabilities: [...postgres15, ...postgresDriver] },
  ({ field: { column }, model, type }) => {
    const id = column(type.String()).id();
    const fields = {
      id,
      day: column(type.DateString()),
      local: column(type.TimestampJsDate()),
      instant: column(type.TimestamptzJsDate()),
      clock: column(type.TimeString()),
      span: column(type.IntervalString()),
      amount: column(type.NumericString()),
      big: column(type.Int8BigInt()),
      ratio: column(type.Float()),
      flag: column(type.Boolean()),
      key: column(type.Uuid()),
      doc: column(type.Jsonb()),
      bytes: column(type.Bytes()),
      tags: column(type.String()).many(),
      numbers: column(type.Int()).many(),
      days: column(type.DateString()).many(),
    };
    return {
      models: {
        Order: model('Order', { fields: { id } }).sql({ table: 'orders' }),
        Thing: model('Thing', { fields }).sql({ table: 'things' }),
      },
    };
  },
);

function onPrisma8(db): Session {
  const run = (text: string) => db.execute(db.raw.sql([text]).affectedCount().build());
  return {
    insert: (id) => db.orm.public.Order.create({ id }),
    run,
    transaction: (work) => db.transaction((inner) => work(onPrisma8(inner))),
    // Its raw SQL needs a declared type for each parameter and each column, so this sends literals and reads no rows.
    executor: () => ({
      async query(text, values) {
        await run(text.replace(/\$(\d+)/g, (_, place) => literal(values[place - 1])));
        return { rows: [] };
      },
    }),
  };
}

function literal(value: unknown): string {
  return value === null ? 'NULL' : pg.escapeLiteral(pg.utils.prepareValue(value));
}

export const prisma8Library: Library = {
  name: 'Prisma 8',
  recipe: {
    file: 'with-prisma-8.ts',
    write: /db\.orm\.public\.Order\.create\(.*\)/,
    db: 'db',
    edit: (code) =>
      code
        .replace('@prisma/orm-postgres/runtime', RUNTIME)
        .replace("'./src/prisma/db'", JSON.stringify(import.meta.filename)),
  },
  open: ownPool((pool) => postgres({ contract, pg: pool, verifyContractSignature: false })),
  session: onPrisma8,
  async useThings({ orm }) {
    const { mood, moods, seats, stay, big, doc, ...others } = NEW_THING;
    const { Thing } = orm.public;
    await Thing.create({ ...others, span: 'P30D', big: BigInt(big), doc: JSON.parse(JSON.stringify(doc)) });
    await Thing.create({ ...(await Thing.where({ id: 'old' }).first()), id: 'copy' });
    return await Thing.orderBy(({ id }) => id.asc()).all();
  },
};
