/** Follows what an error advises for a file that replaces a column, while a request writes to that table. */
import { expect, test } from 'vitest';
import { LONG_MS } from '../../../support/patience.ts';
import { stage } from '../../../support/stage.ts';

const GATE = 'SELECT pg_advisory_xact_lock(7);';
/** The file stops at the gate for as long as the test holds it. */
const STOP = `SET lock_timeout = ${LONG_MS}; ${GATE}`;
const REPLACE = 'ALTER TABLE orders DROP shop; ALTER TABLE orders RENAME next TO shop;';
const WAITS = `SELECT count(*) FROM pg_stat_activity
  WHERE datname = current_database() AND wait_event_type = 'Lock' AND wait_event = `;

const TABLES = {
  '1.sql': `CREATE TYPE shop AS ENUM ('north');
    CREATE TABLE shops (name text PRIMARY KEY); INSERT INTO shops VALUES ('north'), ('south');
    CREATE TABLE orders (id int, shop text);`,
};
const FILES = {
  'pending triggers': [
    'ALTER TABLE orders ADD next text REFERENCES shops DEFERRABLE INITIALLY DEFERRED;',
    'UPDATE orders SET next = shop;',
    STOP,
    REPLACE,
  ],
  'a new enum value': [
    'ALTER TABLE orders ADD next shop;',
    "ALTER TYPE shop ADD VALUE 'south';",
    'UPDATE orders SET next = shop::shop;',
    STOP,
    REPLACE,
  ],
};

const folderWith = (lines: string[]) => ({ ...TABLES, '2.sql': lines.join('\n') });

/** Makes the first edit that the error describes. */
function edited(lines: string[], error: string): string[] {
  const [, place, text = ''] = /(ADD VALUE to the top|put|begin the file)[^"]* "(.+?)"/.exec(error) ?? [];
  if (place === 'begin the file') return [text, ...lines];
  if (place === 'put') return lines.toSpliced(Number(/at line (\d+)/.exec(error)?.[1]) - 1, 0, text);
  const adds = lines.filter((line) => line.includes('ADD VALUE'));
  return [...adds, text, ...lines.filter((line) => !adds.includes(line))];
}

async function stageWithAnOrder() {
  const db = await stage();
  await db.deploy(TABLES);
  await db.sql("INSERT INTO orders VALUES (1, 'south')");
  return db;
}

test.each(Object.entries(FILES))('the advice for %s loses no write after the backfill', async (_, lines) => {
  const db = await stageWithAnOrder();
  const error = await db.fail(folderWith(lines));

  const openGate = await db.hold(GATE);
  const deployment = db.deploy(folderWith(edited(lines, error)));
  await expect.poll(() => db.value(`${WAITS} 'advisory'`)).toBe('1');
  let isWritten = false;
  const write = db.sql("INSERT INTO orders (id, shop) VALUES (2, 'north')").then(() => {
    isWritten = true;
  });
  await expect.poll(async () => isWritten || (await db.value(`${WAITS} 'relation'`)) === '1').toBe(true);
  await openGate();
  await Promise.all([deployment, write]);

  expect(await db.value('SELECT id, shop FROM orders ORDER BY id')).toBe('1,south 2,north');
});

test.each(Object.entries(FILES))(
  'the advice for %s covers a stage that has run the file',
  async (_, lines) => {
    const [empty, used] = [await stage(), await stageWithAnOrder()];
    await empty.deploy(folderWith(lines));
    const error = await used.fail(folderWith(lines));
    const folder = folderWith(edited(lines, error));

    expect(error).toMatch(/stage .* run the statement/);
    await empty.obey(await empty.fail(folder));
    expect(await empty.deploy(folder)).toEqual([]);
  },
);
