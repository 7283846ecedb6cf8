import { expect, test } from 'vitest';
import { withTransactionFor } from '../../../shared/lambda/functions/with-transaction.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { receivingFunctions } from '../../support/engine/receiving.ts';

const { settings } = await receivingFunctions();
const TEXT = `SELECT $1::int AS n, $2::json->'n' AS object, $3::int[] AS list,
  extract(epoch FROM $4::timestamptz)::int AS date, get_byte($5, 0) AS bytes`;

test('tx.query takes its values as they are at the call', async () => {
  const [object, list, date, bytes] = [{ n: 0 }, [0], new Date(), Buffer.alloc(1)];
  const values: unknown[] = [0, object, list, date, bytes];
  const results = await withTransactionFor(lambdaEngine)(
    ({ tx }) =>
      Promise.all(
        [1, 2].map((n) => {
          values[0] = object.n = list[0] = bytes[0] = n;
          date.setTime(n * 1000);
          return tx.query(TEXT, values);
        }),
      ),
    { settings },
  );
  expect(results.map(({ rows }) => rows[0])).toEqual(
    [1, 2].map((n) => ({ n, object: n, list: [n], date: n, bytes: n })),
  );
});

test("tx.query leaves the application's subclasses to pg", async () => {
  /** Like `TZDate` of date-fns, it answers in a time zone of its own. */
  class Zoned extends Date {
    override getFullYear = () => 2030;
  }
  class Tags extends Array<string> {
    constructor(tags: string[]) {
      super(...tags);
    }
  }
  const text = 'SELECT extract(year FROM $1::date)::int AS year, $2::text[] AS tags';
  const values = [new Zoned('2026-06-15'), new Tags(['a', 'b'])];
  const { rows } = await withTransactionFor(lambdaEngine)(({ tx }) => tx.query(text, values), { settings });
  expect(rows).toEqual([{ year: 2030, tags: ['a', 'b'] }]);
});
