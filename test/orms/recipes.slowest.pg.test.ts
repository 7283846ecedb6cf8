/** Every ORM must pass this. It runs the same service code on the manual's recipe, and on the ORM's own pool. */
import { describe, expect, test } from 'vitest';
import { errorText } from '../../shared/core/error-text.ts';
import type { Session } from '../support/orms.ts';
import { watchWarnings } from '../support/warnings.ts';
import { comparisonOf, goodJobs, observe } from './comparison.ts';
import { allLibraries } from './libraries/index.ts';

describe.each(await allLibraries())('$name', (library) => {
  const compare = comparisonOf(library);

  test.each(['Pacific/Auckland', 'America/Los_Angeles'])(
    'reads and stores the same values in %s',
    async (zone) => {
      const [onTx, onPool] = await compare.values(zone);
      expect(onTx).toStrictEqual(onPool);
      expect(onTx.things).toHaveLength(3);
    },
  );

  test.each(['messages', 'producers'])(
    'keeps parallel %s apart behind a limiter, with no warning',
    async (kind) => {
      const warnings = watchWarnings();
      const [onTx, onPool] = await compare[kind]();
      expect(onTx).toEqual(onPool);
      expect(onTx).toMatchObject({
        read: goodJobs,
        orders: goodJobs.flatMap((id) => [`${id}0`, `${id}1`, `${id}2`]),
      });
      expect(warnings()).toEqual([]);
    },
  );

  describe.each([
    ['duplicate', /unique ?constraint/i],
    ['syntax', /syntax error/],
    ['thrown', /on purpose/],
  ])('after the slip "%s"', (slip, explanation) => {
    test('the caller gets the same error, and nothing commits', async () => {
      const [onTx, onPool] = await compare.uncaught(slip);
      expect(onTx).toEqual(onPool);
      expect(onTx.orders).toEqual([]);
      expect(onTx.read.reason).toMatch(explanation);
    });

    test.each([1, 2] as const)(
      'a nested transaction at depth %i throws the same error, and undoes only its own',
      async (depth) => {
        const [onTx, onPool] = await compare.caught(slip, depth);
        expect(onTx).toEqual(onPool);
        expect(onTx.orders).toEqual(['after', 'before']);
      },
    );
  });

  test.each(['committed', 'rolled back'])('refuses late work after its transaction has %s', async (end) => {
    watchWarnings();
    const { read, orders } = await observe(async () => {
      let late: Session;
      const first = compare.inRecipe(async (session) => {
        late = session;
        await session.insert('first');
        if (end === 'rolled back') throw new Error('on purpose');
      });
      await first.catch(String);
      return await compare.inRecipe(async (session) => {
        await session.insert('second');
        return [
          await late.insert('late').then(String, errorText),
          await late.transaction((inner) => inner.insert('late')).then(String, errorText),
        ];
      });
    });
    expect(read).toEqual(Array(2).fill(expect.stringContaining('The transaction has ended')));
    expect(orders).toEqual(end === 'committed' ? ['first', 'second'] : ['second']);
  });

  test("commits nothing if a nested rollback would undo another branch's write", async () => {
    const [begun, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const { read, orders } = await observe(() =>
      compare
        .inRecipe((session) =>
          Promise.allSettled([
            session.transaction(async (inner) => {
              await inner.insert('undone');
              begun.resolve();
              await written.promise;
              throw new Error('on purpose');
            }),
            begun.promise.then(() => session.insert('other')).finally(written.resolve),
          ]),
        )
        .catch((error) => error.name),
    );
    expect([read, orders]).toEqual(['TransactionError', []]);
  });
});
