import { describe, expect, test } from 'vitest';
import { CENTS, NOTE, SHOP, stage } from '../../../support/stage.ts';

const { '010_orders.sql': ORDERS, '020_cents.sql': UPDATE } = SHOP;
const view = (value: number) => ({ 'R__view.sql': `CREATE OR REPLACE VIEW v AS SELECT ${value} AS n` });

async function shop(more = {}) {
  const db = await stage();
  await db.deploy({ ...SHOP, ...more });
  return db;
}

describe('a file runs once', () => {
  test('with three deployments at once', async () => {
    const db = await stage();
    const files = { ...SHOP, '030.sql': 'CREATE INDEX CONCURRENTLY ON orders (cents)' };
    const runs = await Promise.all([1, 2, 3].map(() => db.deploy(files)));
    expect(runs.flat()).toEqual(Object.keys(files));
    expect(await db.value(CENTS)).toBe('500');
  });

  test('after new comments, line ends and names, also swapped ones', async () => {
    const db = await shop();
    const tidied = `\uFEFF-- Orders\r\n${ORDERS.replaceAll('\n', '\r\n').replaceAll(', ', ' ,')}`;
    expect(await db.deploy({ '020_cents.sql': tidied, '010_orders.sql': UPDATE })).toEqual([]);
    expect(await db.deploy({ '1.sql': ORDERS, '2.sql': UPDATE, '3.sql': UPDATE })).toEqual(['3.sql']);
  });

  test('if a second id names the same folder', async () => {
    const db = await shop();
    expect(await db.fail(SHOP, { id: 'Schema' })).toContain('under the id "Tables"');
    await db.deploy(SHOP, { id: 'Schema', baseline: '020_cents.sql' });
    const next = { ...SHOP, '030.sql': 'UPDATE orders SET cents = cents + 1' };
    await db.deploy(next);
    await db.obey(await db.fail(next, { id: 'Schema' }));
    expect(await db.deploy(next, { id: 'Schema' })).toEqual([]);
    expect(await db.value(CENTS)).toBe('501');
  });

  test('for each of two services that have it in common', async () => {
    const common = { '001.sql': 'CREATE SCHEMA IF NOT EXISTS common' };
    const db = await shop(common);
    const shipping = { ...common, '002.sql': 'CREATE TABLE parcels (orders int)' };
    expect(await db.deploy(shipping, { id: 'Shipping' })).toHaveLength(2);
  });
});

test.each([
  ['changed', { ...SHOP, '020_cents.sql': UPDATE.replace('100', '1000') }, /^020_cents.sql was changed/],
  ['removed', { '020_cents.sql': UPDATE }, /^010_orders.sql has run, but is not in the folder/],
  ['replaced', { '010_orders.sql': ORDERS }, /^020_cents.sql has run, but is not/],
  ['early', { ...SHOP, '015.sql': 'DELETE FROM orders' }, /^015.sql sorts before 020_cents.sql/],
  [
    "early under a renamed file's name",
    { ...SHOP, '020_cents.sql': 'DELETE FROM orders', '021.sql': UPDATE },
    /sorts before 021/,
  ],
  ['removed, and another has its name', { '010_orders.sql': UPDATE }, /^010_orders.sql has run, but/],
])('nothing runs if a file is %s, until the printed statement has run', async (_, files, problem) => {
  const db = await shop();
  const next = { ...files, '030.sql': NOTE };
  const error = await db.fail(next);
  expect(error).toMatch(problem);
  expect(await db.value('SELECT * FROM orders')).toBe('1,500');
  await db.obey(error);
  expect(await db.deploy(next)).toEqual(['030.sql']);
  expect(await db.value(CENTS)).toBe('500');
});

test.each([
  "it's; -- $1 $$ %s",
  'Größe 注文 😀  x',
  'password=hunter2 Bearer abc',
  'é'.repeat(120),
  '!'.repeat(240),
  ...(process.platform === 'win32' ? [] : ['a\\b "c"\nd']),
])('the printed statements run for the name %j', async (odd) => {
  const [db, id] = [await stage(), odd.slice(0, 20)];
  const files = (sql: string) => ({ [`1${odd}.sql`]: sql, '2.sql': 'SELECT' });
  for (const next of [files(`SELECT "${'ü'.repeat(30)}"`), files('SELECT 2'), { '2.sql': 'SELECT' }]) {
    const error = await db.fail(next, { id });
    expect(Buffer.byteLength(JSON.stringify(error))).toBeLessThanOrEqual(2_400);
    await db.obey(error);
    expect(await db.deploy(next, { id })).not.toContain(`1${odd}.sql`);
  }
});

test('an R__ file runs last, and again only when its text changes', async () => {
  const db = await shop(view(1));
  expect(await db.deploy({ ...SHOP, 'R__other.sql': view(1)['R__view.sql'] })).toEqual([]);
  expect(await db.deploy({ ...view(2), ...SHOP, '030.sql': NOTE })).toEqual(['030.sql', 'R__view.sql']);
});

describe("the manual's steps", () => {
  test('for a revert: the older folder deploys with its older R__ text, and a new text needs the file back', async () => {
    const db = await shop(view(1));
    const newer = { ...SHOP, '030.sql': NOTE };
    await db.deploy({ ...newer, ...view(2) });
    expect(await db.deploy({ ...SHOP, ...view(1) })).toEqual(['R__view.sql']);
    expect(await db.fail({ ...SHOP, ...view(3) })).toContain('R__view.sql has a text that never ran');
    expect(await db.value('SELECT n FROM v')).toBe('1');
    const undone = { ...newer, '040.sql': 'ALTER TABLE orders DROP note', ...view(3) };
    expect(await db.deploy(undone)).toEqual(['040.sql', 'R__view.sql']);
  });

  test('for a merged hotfix: two commits bring both stages level', async () => {
    const [feature, hotfix] = [
      { '030_feature.sql': NOTE },
      { '040_hotfix.sql': 'UPDATE orders SET cents = cents + 1' },
    ];
    const [staging, production] = [await shop(feature), await shop(hotfix)];
    const merged = { ...SHOP, ...feature, ...hotfix };
    expect(await production.fail(merged)).toContain('#merge-a-hotfix');
    expect(await staging.deploy(merged)).toEqual(['040_hotfix.sql']);
    const renamed = { ...SHOP, ...hotfix, '050_feature.sql': NOTE };
    expect(await staging.deploy(renamed)).toEqual([]);
    expect(await production.deploy(renamed)).toEqual(['050_feature.sql']);
    for (const db of [staging, production]) expect(await db.value('SELECT * FROM orders')).toBe('1,501,');
  });

  test('for a squash: a new id and a baseline, which a new stage ignores, and which can be undone', async () => {
    const db = await shop();
    const squashed = { '100_all.sql': ORDERS + UPDATE };
    expect(await db.fail(squashed)).toContain('#squash-the-files');
    const props = { id: 'Tables2', baseline: '100_all.sql' };
    expect(await db.deploy(squashed, props)).toEqual([]);
    expect(await db.deploy(SHOP)).toEqual([]);
    expect(await db.deploy({ ...squashed, '110.sql': NOTE }, props)).toEqual(['110.sql']);
    expect(await (await stage()).deploy({ ...squashed, '110.sql': NOTE }, props)).toHaveLength(2);
  });
});
