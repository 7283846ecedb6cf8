import { Kysely, PostgresDialect } from 'kysely';
import { onKysely, ownPool } from '../../support/orms.ts';
import type { Library } from '../library.ts';
import { NEW_THING } from '../things.ts';

export const kyselyLibrary: Library<Kysely<never>> = {
  name: 'Kysely',
  recipe: { file: 'with-kysely.ts', write: /db\.insertInto.*execute\(\)/, db: 'db' },
  open: ownPool((pool) => new Kysely({ dialect: new PostgresDialect({ pool }) })),
  session: onKysely,
  async useThings(db) {
    await db.insertInto('things').values(NEW_THING).execute();
    const old = await db.selectFrom('things').selectAll().where('id', '=', 'old').executeTakeFirst();
    await db
      .insertInto('things')
      .values({ ...old, id: 'copy' })
      .execute();
    return await db.selectFrom('things').selectAll().orderBy('id').execute();
  },
};
