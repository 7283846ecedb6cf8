import knex, { type Knex } from 'knex';
import { onKnex } from '../../support/orms.ts';
import type { Library } from '../library.ts';
import { NEW_THING } from '../things.ts';

export const knexLibrary: Library<Knex> = {
  name: 'Knex',
  recipe: { file: 'with-knex.ts', write: /db\('orders'\)\.insert\(\{ id \}\)/, db: 'db' },
  async open(connection) {
    const db = knex({ client: 'pg', connection });
    return [() => db, () => db.destroy()];
  },
  session: onKnex,
  async useThings(db) {
    await db('things').insert(NEW_THING);
    const old = await db('things').where({ id: 'old' }).first();
    await db('things').insert({ ...old, id: 'copy' });
    return [await db('things').orderBy('id'), await Array.fromAsync(db('things').orderBy('id').stream())];
  },
};
