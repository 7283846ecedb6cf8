import { expect, test } from 'vitest';
import { outlineOf } from '../../../../../../shared/engines/postgres/driver/tx/outline.ts';
import { settingChanges } from '../../../../../../shared/engines/postgres/driver/tx/setting-changes.ts';

test('a computed name is found behind many values that look like its prefix', () => {
  const values = [...'abcdefghijkl'].map((letter) => `('t', '${letter}r.')`).join();
  const text = `SELECT set_config(k, v, true) FROM (VALUES ${values}) x (n, v), LATERAL (SELECT 'app.' || n AS k) y`;
  expect(JSON.stringify(settingChanges(outlineOf(text)))).toContain('"app.t"');
});

test("a computed setting's own prefix is found behind any number of values that look like one", () => {
  const values = Array.from({ length: 50 }, (_, n) => `('Thanks${n}.')`);
  const text = `INSERT INTO notes VALUES ${values}; SELECT set_config('app.' || key, 'x', true) FROM keys`;
  expect(settingChanges(outlineOf(text), ['tenant'])?.names).toContain('app.tenant');
});
