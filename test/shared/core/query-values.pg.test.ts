import { afterAll, expect, test } from 'vitest';
import { errorText } from '../../../shared/core/error-text.ts';
import { createDatabase } from '../../support/database.ts';

const { pool, drop } = await createDatabase();
afterAll(drop);

const failure = (expression: string, value: string) =>
  pool.query(`SELECT ${expression}`, [value]).then(
    () => Promise.reject(new Error('The statement did not fail')),
    (error: Error) => error,
  );

test.each([
  ['$1::int', '4111111111111111', 'out of range for type integer'],
  ['$1::float8', '4111e999', 'out of range'],
  ['$1::date', '31/12/4111', 'out of range'],
  ['$1::text[]', '{"a": "b"} 4111', 'malformed array literal'],
  ['$1::text[]', `"${'4111 '.repeat(9_000)}`, 'malformed array literal'],
  ['$1::int4range', 'a\n4111', 'malformed range literal'],
  ['$1::cidr', '10.41.11.1/8', 'invalid cidr value'],
  ['$1::tsquery', 'a 4111', 'tsquery'],
  ["to_date($1, 'YYYY')", 'x411', 'invalid value'],
  ['now() AT TIME ZONE $1', 'Ada/Street', 'time zone'],
  ['make_date($1, 13, 1)', '4111', 'out of range'],
])('%s does not show its value (%#), also when the message is copied', async (expression, value, kept) => {
  const error = await failure(expression, value);
  const shown = /411|41\.11|Street/;
  expect(error.message).toMatch(shown);
  for (const thrown of [
    error,
    new Error(`Failed: ${error.message}`),
    error.message,
    { message: error.message },
  ]) {
    expect(errorText(thrown)).not.toMatch(shown);
    expect(errorText(thrown)).toContain(kept);
  }
  expect(errorText(error, { keepQueryValues: true })).toMatch(shown);
});

test.each([
  ['percentile_cont($1::float8) WITHIN GROUP (ORDER BY 1)', '4111'],
  ["encode('a', $1)", 'name4111'],
])('%s is masked by its code, also inside the error of an ORM', async (expression, value) => {
  const original = await failure(expression, value);
  const wrapper = Object.assign(new Error(original.message), { original });
  for (const thrown of [original, wrapper]) expect(errorText(thrown)).not.toContain('4111');
});

test.each([
  [{ code: '22003' }, 'Wert »4111« ist außerhalb des gültigen Bereichs für Typ integer', 'Typ integer'],
  [{ code: '22008' }, 'valeur du champ date/time en dehors des limites : « 31/12/4111 »', 'des limites'],
  [{ code: '22003' }, 'insert into "t" values ($1) - value "4111" is out of range', 'into "t" values ($1)'],
  [{ number: 248 }, "The conversion of the nvarchar value '4111' overflowed an int column.", 'int column'],
  [{ number: 220 }, 'Arithmetic overflow error for data type tinyint, value = 4111.', 'tinyint'],
  [
    { number: 245 },
    'Fehler beim Konvertieren des nvarchar-Werts "4111" in den int-Datentyp.',
    'int-Datentyp',
  ],
  [{ number: 2627 }, 'Verletzung von "PK_a". Der doppelte Schlüsselwert ist (4111).', 'PK_a'],
  [
    { number: 2628 },
    'Die Daten in Spalte "a" werden abgeschnitten. Abgeschnittener Wert: "4111".',
    'Spalte "a"',
  ],
  [{}, 'violates "a_key"\n - detail: Key (email)=(4111) already exists.', '(email)'],
])('an error with %j loses its value in any language', (fields, message, kept) => {
  const text = errorText(Object.assign(new Error(message), fields));
  expect(text).not.toContain('4111');
  expect(text).toContain(kept);
});
