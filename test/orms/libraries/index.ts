import { afterAll } from 'vitest';
import type { Orm } from '../../support/orms.ts';
import { generatePrisma } from '../../support/prisma.ts';
import { type Library, recipeOf } from '../library.ts';
import { drizzleLibrary } from './drizzle.ts';
import { knexLibrary } from './knex.ts';
import { kyselyLibrary } from './kysely.ts';
import { mikroOrmLibrary } from './mikro-orm.ts';
import { PRISMA_MODELS, prismaLibrary } from './prisma.ts';
import { prisma8Library } from './prisma-8.ts';
import { sequelizeLibrary } from './sequelize.ts';
import { typeOrmLibrary } from './typeorm.ts';

/** Every ORM of the manual. Call it at the top of a test file. */
export async function allLibraries(): Promise<Library[]> {
  const prisma = await generatePrisma(PRISMA_MODELS);
  afterAll(prisma.remove);
  return [
    drizzleLibrary,
    knexLibrary,
    kyselyLibrary,
    mikroOrmLibrary,
    await prismaLibrary(prisma.folder),
    prisma8Library,
    sequelizeLibrary,
    typeOrmLibrary,
  ];
}

/** The recipes, in the form of the other setups in `test/support/orms.ts`. */
export async function recipesAsOrms(): Promise<Required<Orm>[]> {
  const found: Required<Orm>[] = [];
  for (const library of await allLibraries()) {
    const onTx = await recipeOf(library);
    found.push({
      name: library.name,
      async open(url) {
        const [newDb, close] = await library.open(url);
        return [library.session(newDb()), close];
      },
      inside: (tx) => onTx(tx, async (db) => library.session(db)),
    });
  }
  return found;
}
