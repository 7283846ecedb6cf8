/** These recipes have known faults, which show that the comparison can fail. */
import { describe, expect, test } from 'vitest';
import { comparisonOf, goodJobs, observe } from './comparison.ts';
import { allLibraries } from './libraries/index.ts';

const libraries = await allLibraries();

function earlier(name: string, changes = {}) {
  const library = libraries.find((each) => each.name === name);
  return { ...library, recipe: { ...library.recipe, ...changes } };
}

const borrowing = [
  earlier('Sequelize', { write: /Order\.create\(\{ id \}\)/, db: 'sequelize' }),
  earlier('MikroORM'),
];

describe.each([...borrowing, earlier('Prisma 7')])('$name', (library) => {
  const compare = comparisonOf(library, 'test/orms/recipes-0.15.0.txt');

  test('still writes in its transaction, and in nested ones', async () => {
    const [onTx, onPool] = await compare.caught('duplicate', 2);
    expect(onTx).toEqual(onPool);
    const failing = (session) => session.insert('undone').then(() => Promise.reject(new Error('on purpose')));
    expect((await observe(() => compare.inRecipe(failing).catch(String))).orders).toEqual([]);
  });

  if (borrowing.includes(library)) {
    test('reads values that it cannot write back', async () => {
      await expect(compare.values('Pacific/Auckland')).rejects.toThrow(/is of type int4range|time zone "gmt/);
    });

    test('loses writes behind a limiter', async () => {
      const [onTx, onPool] = await compare.messages();
      expect(onTx.orders).not.toEqual(onPool.orders);
    });
  } else {
    test('keeps parallel messages apart', async () => {
      const [onTx, onPool] = await compare.messages();
      expect([onTx, onTx.read]).toEqual([onPool, goodJobs]);
    });
  }
});
