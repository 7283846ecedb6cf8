/** An ORM may put values into a statement's text, so a sender chooses most of what `tx` reads. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { tokens } from '../../shared/engines/postgres/tokens.ts';
import { readSql } from '../support/read-sql.ts';
import { callsOf, growthOf } from '../support/work.ts';

const literal = (text: string) => `'${text.replaceAll("'", "''")}'`;
const times = (count: number, piece: (n: number) => string) =>
  Array.from({ length: count }, (_, n) => piece(n));

const PIECES = [
  ...['\n', ' ', ';', "'", '"', '\\', '.', '$$', '--', '/*', '*/', '[', '(', 'Thanks.'],
  ...['do ', 'set ', 'reset ', 'release ', 'savepoint a', 'rollback and chain', 'set local a.b ', 'execute '],
  ...['set_config(', 'pg_advisory_lock(', 'save tran [', 'sp_getapplock '],
];

const COMPUTED = "SELECT set_config('app.' || key, 'x', true) FROM keys";
const SHAPES: Record<string, (rows: string) => string> = {
  'an insert': (rows) => `INSERT INTO notes VALUES ${rows};`,
  'an insert between other statements': (rows) =>
    `SAVEPOINT a; SET LOCAL a.b = 1; INSERT INTO notes VALUES ${rows}; RELEASE a`,
  'an insert beside a computed setting': (rows) => `INSERT INTO notes VALUES ${rows}; ${COMPUTED}`,
  'a DO block': (rows) => `DO $block$ BEGIN INSERT INTO notes VALUES ${rows}; END $block$`,
};

describe.each(Object.entries(readSql))('on %s', (engine, read) => {
  describe.each(Object.entries(SHAPES))(
    'ten times the size of %s takes about ten times the work',
    (_, shape) => {
      test('with one long value', () => {
        for (const piece of PIECES) {
          const growth = growthOf(50, (size) => read(shape(`(${literal(`${piece.repeat(size)}x`)})`)));
          expect(growth, piece).toBeLessThan(12);
        }
      });

      test('with many values', () => {
        for (const piece of PIECES) {
          const growth = growthOf(20, (size) =>
            read(shape(times(size, (n) => `(${literal(`w${n}${piece}`)})`).join())),
          );
          expect(growth, piece).toBeLessThan(12);
        }
      });
    },
  );

  test.each<[string, (n: number) => string]>([
    ['savepoints', (n) => `SAVE TRAN s${n}; SAVEPOINT s${n};`],
    ['names that never end', () => 'SAVE TRAN ['],
    ['calls that never end', () => 'SELECT set_config('],
    ['computed settings', (n) => `SELECT set_config('a${n}.' || key, 'x', true);`],
    ['comments', () => '/* - */ --\n;'],
  ])('ten times as many %s take about ten times the work', (_, piece) => {
    expect(growthOf(50, (size) => read(times(size, piece).join('')))).toBeLessThan(12);
  });

  test('so do strings within strings', () => {
    const nested = (size: number) => {
      const quotes = times(size, (n) => `$q${1000 + n}$`);
      return `DO ${quotes.join(' EXECUTE ')} set ${quotes.reverse().join(' ')}`;
    };
    expect(growthOf(50, (size) => read(nested(size)))).toBeLessThan(12);
  });

  test('an insert of 9 MB is read with a heap of 96 MB', async () => {
    const program = `
      import { readSql } from ${JSON.stringify(new URL('../support/read-sql.ts', import.meta.url))};
      const rows = "(1000000,12345.678,'ok'),".repeat(360_000);
      readSql.${engine}(\`INSERT INTO notes VALUES \${rows}(0,0,'do set; reset release set_config');\`);
      console.log('read');`;
    const args = ['--max-old-space-size=96', '--input-type=module', '--eval', program];
    expect(await promisify(execFile)(process.execPath, args)).toMatchObject({ stdout: 'read\n' });
  });

  test('what is read of a statement, and with how many calls, does not depend on its strings', async () => {
    const value = fc.string({ unit: fc.constantFrom(...PIECES), maxLength: 8 });
    const statement = fc.constantFrom(
      'INSERT INTO notes VALUES (1, ?), (-2.5, ?)',
      'UPDATE notes SET body = ? /* a; b */ WHERE "the id" = $1',
      "SELECT set_config('app.name', ?, true), ?",
      'SET LOCAL app.name = ?',
      'SET app.name = ?',
      'SELECT pg_advisory_lock(hashtext(?))',
      'SAVEPOINT a',
      'ROLLBACK TRANSACTION a',
    );
    const escaped = (text: string) => `E${literal(text.replaceAll('\\', '\\\\'))}`;
    const quoting =
      engine === 'postgres' ? [literal, escaped, (text: string) => `$v$${text} $v$`] : [literal];
    const texts = fc.array(statement, { minLength: 1, maxLength: 4 }).map((list) => list.join('; '));
    const reading = (text: string) => ({
      kinds: Array.from(tokens(text), ({ kind }) => kind),
      found: read(text),
      calls: callsOf(() => read(text)),
    });
    await fc.assert(
      fc.property(
        texts,
        fc.constantFrom(...quoting),
        fc.iterator(value, { minLength: Infinity }),
        (text, quote, values) => {
          const filled = text.replaceAll('?', () => quote(values.next().value));
          expect(reading(filled)).toEqual(reading(text.replaceAll('?', () => quote('plain'))));
        },
      ),
      { seed: 1, numRuns: 150 },
    );
  });
});
