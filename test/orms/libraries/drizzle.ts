import { eq } from 'drizzle-orm';
import { drizzle, type NodePgDatabase } from 'drizzle-orm/node-postgres';
import * as p from 'drizzle-orm/pg-core';
import { onDrizzle, ownPool } from '../../support/orms.ts';
import type { Library } from '../library.ts';
import { ALL_THINGS, NEW_THING } from '../things.ts';

const mood = p.pgEnum('mood', ['glad', 'sad']);
const custom = (type: string) => p.customType({ dataType: () => type })();

const things = p.pgTable('things', {
  id: p.text().primaryKey(),
  day: p.date(),
  local: p.timestamp(),
  instant: p.timestamp({ withTimezone: true }),
  clock: p.time(),
  span: p.interval(),
  amount: p.numeric(),
  big: p.bigint({ mode: 'bigint' }),
  ratio: p.doublePrecision(),
  flag: p.boolean(),
  key: p.uuid(),
  doc: p.jsonb(),
  bytes: custom('bytea'),
  mood: mood(),
  moods: mood().array(),
  tags: p.text().array(),
  numbers: p.integer().array(),
  days: p.date().array(),
  seats: custom('int4range'),
  stay: custom('tstzrange'),
});

export const drizzleLibrary: Library<NodePgDatabase> = {
  name: 'Drizzle',
  recipe: {
    file: 'with-drizzle.ts',
    write: /(drizzle\(.*\))\.insert\(orders\)\.values\(\{ id \}\)/,
    db: '$1',
  },
  open: ownPool((client) => drizzle({ client })),
  session: onDrizzle,
  async useThings(db) {
    await db.insert(things).values({ ...NEW_THING, big: BigInt(NEW_THING.big) });
    const [old] = await db.select().from(things).where(eq(things.id, 'old'));
    await db.insert(things).values({ ...old, id: 'copy' });
    return [await db.select().from(things).orderBy(things.id), (await db.execute(ALL_THINGS)).rows];
  },
};
