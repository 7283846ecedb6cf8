import { describe, expect, test } from 'vitest';
import type { Files } from '../../../support/project-folder.ts';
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

  test('with the same text for LF and CRLF', async () => {
    const db = await stage();
    const script = "CREATE TABLE notes AS\nSELECT 'a\nb' AS note;\n";
    await db.deploy({ '1.sql': script.replaceAll('\n', '\r\n') });
    expect(await db.value('TABLE notes')).toBe('a\nb');
    expect(await db.deploy({ '1.sql': script })).toEqual([]);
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
  for (const next of [
    files(`DO $$ BEGIN RAISE insufficient_privilege USING MESSAGE = '${'ü'.repeat(30)}'; END $$`),
    files('SELECT 2'),
    { '2.sql': 'SELECT' },
  ]) {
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

describe("a merged branch's earlier file", () => {
  const vat = (percent: number) => `CREATE OR REPLACE FUNCTION vat() RETURNS int RETURN ${percent};`;
  const MAIN = { '20260301_init.sql': ORDERS, '20260310_vat.sql': vat(19) };

  async function production(files: Files = MAIN) {
    const db = await stage();
    await db.deploy(files);
    return db;
  }

  test('runs once, with a warning, also if the merge is reverted and put back', async () => {
    const db = await production();
    const merged = { ...MAIN, '20260305_cents.sql': UPDATE, '20260320_note.sql': NOTE };
    expect(await db.warnings(merged)).toMatchObject([
      { file: '20260305_cents.sql', after: '20260310_vat.sql' },
    ]);
    for (const files of [MAIN, merged]) expect(await db.deploy(files)).toEqual([]);
    expect(await db.value('TABLE orders')).toBe('1,500,');
  });

  test('is refused if it sorts first, as a dump would', async () => {
    const db = await production();
    expect(await db.fail({ ...MAIN, '20260101_all.sql': ORDERS + NOTE })).toMatch(
      /^20260101_all.sql sorts before/,
    );
  });

  test('is refused if it redefines what a later file has changed, and the advice brings all stages level', async () => {
    const harmless = { ...MAIN, '20260303_cents.sql': UPDATE };
    const merged = { ...harmless, '20260305_vat.sql': vat(7) };
    const [db, staging] = [await production(), await production(merged)];
    expect(await db.fail(merged)).toMatch(/^20260305_vat.sql sorts before 20260310_vat.sql.* function vat/);
    expect(await db.value(CENTS)).toBe('5');
    expect(await staging.deploy({ ...harmless, '20260311_vat.sql': vat(7) })).toEqual([]);
    const both = { ...harmless, '20260311_vat.sql': vat(20) };
    const statement = (await staging.fail(both)).split('\n').at(-1);
    await staging.deploy({ '1.sql': vat(20) + statement }, { id: 'Repair1', baseline: 'none' });
    for (const each of [db, staging, await stage()]) {
      await each.deploy(both);
      expect(await each.value('SELECT vat(), cents FROM orders')).toBe('20,500');
    }
  });

  test('may redefine what a half-run later file has not reached', async () => {
    const db = await stage();
    const halfRun = { ...MAIN, '20260310_vat.sql': `SELECT; COMMIT; SELECT note FROM orders; ${vat(19)}` };
    await db.fail(halfRun);
    await db.deploy({ ...halfRun, '20260305_note.sql': NOTE + vat(7) });
    expect(await db.value('SELECT vat()')).toBe('19');
  });

  test('goes on under an earlier name if only its committed part redefines something', async () => {
    const db = await production();
    const committed = `${vat(7)} COMMIT;`;
    await db.fail({ ...MAIN, '20260315_vat.sql': `${committed} SELECT 1/0` });
    await db.deploy({ ...MAIN, '20260305_vat.sql': committed + UPDATE });
    expect(await db.value('SELECT vat(), cents FROM orders')).toBe('7,500');
  });

  describe('that sorted last in 0.11.0', () => {
    const [short, long] = ['20260625_b/migration.sql', '20260101090000_a/migration.sql'];

    test('runs, although it is now the first', async () => {
      const db = await production({ [short]: ORDERS });
      expect(await db.deploy({ [short]: ORDERS, [long]: UPDATE })).toEqual([long]);
    });

    test('goes on if it is half run, although it redefines something', async () => {
      const db = await production({ [short]: vat(19) });
      await db.fail({ [short]: vat(19), [long]: 'SELECT; COMMIT; SELECT 1/0' });
      expect(await db.deploy({ [short]: vat(19), [long]: `SELECT; COMMIT; ${vat(7)}` })).toEqual([long]);
    });
  });
});

describe('a printed statement', () => {
  const repairOf = (error: string) => ({ '1.sql': error.split('\n').at(-1) ?? '' });

  test('for an edited file changes nothing where the old text has not run', async () => {
    const staging = await shop({ '030.sql': NOTE });
    const edited = { ...SHOP, '030.sql': `SELECT; ${NOTE}` };
    const repair = repairOf(await staging.fail(edited));
    for (const db of [staging, await shop(), await stage()]) {
      await db.deploy(repair, { id: 'Repair1' });
      await db.deploy(edited);
      expect(await db.value('TABLE orders')).toBe('1,500,');
    }
  });

  test('says that it is for one database, and can be deployed there, one repair after another', async () => {
    const db = await shop();
    const [early, failing] = [
      { '015.sql': 'DELETE FROM orders' },
      { '030.sql': 'DO $$ BEGIN RAISE insufficient_privilege; END $$' },
    ];
    for (const [place, more] of [early, { ...early, ...failing }, failing].entries()) {
      const error = await db.fail({ ...SHOP, ...more });
      expect(error).toMatch(/only for this database.*#repair-one-stage/);
      await db.deploy(repairOf(error), { id: `Repair${place}` });
      expect(await db.deploy({ ...SHOP, ...more })).toEqual([]);
    }
  });
});
