/** Follows what an error or the manual advises for a file that cannot get its lock, or cannot see its rows. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CENTS, NOTE, SHOP, stage } from '../../../support/stage.ts';

const next = (sql: string) => ({ ...SHOP, '030.sql': sql });

test('beside a slow reader, the error names a pause, and a lock_timeout with which the file waits', async () => {
  const db = await stage();
  await db.deploy(SHOP);
  const release = await db.hold('SELECT FROM orders');
  const error = await db.fail(next(NOTE), { ms: 20_000 });
  expect(error).toMatch(/one long transaction.*relaybox pause.*lock_timeout/);

  const [advised] = /SET lock_timeout = '\w+';/.exec(error) ?? [];
  const deployment = db.deploy(next(advised + NOTE));
  // Without the advice, no wait lasts longer than two seconds.
  const waitsLonger = `SELECT count(*) FROM pg_locks JOIN pg_database AS d ON d.oid = database
    WHERE datname = current_database() AND waitstart < clock_timestamp() - interval '3.5 s'`;
  await expect.poll(() => db.value(waitsLonger)).toBe('1');
  await release();
  expect(await deployment).toEqual(['030.sql']);
});

test("under forced row-level security, the manual's line turns a missed backfill into an error", async () => {
  const db = await stage();
  await db.deploy(SHOP);
  const owner = await db.login(`ALTER TABLE orders OWNER TO $role; GRANT ALL ON relaybox_migrations TO $role;
    ALTER TABLE orders ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`);
  const page = readFileSync('docs/migrations.md', 'utf8');
  const [line] = /SET row_security = \w+/.exec(page) ?? [];
  const backfill = 'UPDATE orders SET cents = cents + 1;';
  expect(await db.fail(next(`${line}; ${backfill}`), owner)).toContain('row-level security');

  const missed = next(backfill);
  await db.deploy(missed, owner);
  expect(await db.value(CENTS)).toBe('500');

  const force = 'ALTER TABLE orders FORCE ROW LEVEL SECURITY;';
  const lifted = `${line}; ${force.replace('FORCE', 'NO FORCE')} ${backfill} ${force}`;
  await db.deploy({ ...missed, '040.sql': lifted }, owner);
  expect(await db.value(CENTS)).toBe('501');
});
