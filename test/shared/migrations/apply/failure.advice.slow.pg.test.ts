/** Follows what an error or the manual advises for a file that cannot get its lock, or cannot see its rows. */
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

test('under forced row-level security, a backfill fails instead of missing rows, and both remedies work', async () => {
  const db = await stage();
  await db.deploy(SHOP);
  const owner = await db.login(`ALTER TABLE orders OWNER TO $role; GRANT ALL ON relaybox_migrations TO $role;
    ALTER TABLE orders ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`);
  const backfill = 'UPDATE orders SET cents = cents + 1;';
  const error = await db.fail(next(backfill), owner);
  expect(error).toMatch(/row-level security.*NO FORCE/);
  // By hand, the file would miss the same rows.
  expect(error).not.toContain('INSERT INTO');

  const [withPolicy] = /SET row_security = on;/.exec(error) ?? [];
  const missed = next(`${withPolicy} ${backfill}`);
  await db.deploy(missed, owner);
  expect(await db.value(CENTS)).toBe('500');

  const force = 'ALTER TABLE orders FORCE ROW LEVEL SECURITY;';
  await db.deploy(
    { ...missed, '040.sql': `${force.replace('FORCE', 'NO FORCE')} ${backfill} ${force}` },
    owner,
  );
  expect(await db.value(CENTS)).toBe('501');
});

test('the log names the file that has cost the login a right, and asks for a policy', async () => {
  const db = await stage();
  const rights = { users: [(await db.login()).role], publicTables: true };
  const files = next(
    'ALTER TABLE orders ENABLE ROW LEVEL SECURITY; CREATE POLICY reads ON orders FOR SELECT USING (true);',
  );
  expect(await db.warnings({ ...files, '040.sql': NOTE }, { rights })).toEqual([
    {
      file: '030.sql',
      message: expect.stringMatching(/public\.orders \(INSERT, UPDATE, DELETE\).*create a policy/),
    },
  ]);
});

test.each(['CREATE TABLE notes (n integr)', 'SELECT 1/0', 'DROP TABLE nothing'])(
  'the error of %s offers no statement that would skip the file',
  async (sql) => {
    const db = await stage();
    await db.deploy(SHOP);
    expect(await db.fail(next(sql))).toMatch(/^030\.sql failed.*Fix the cause, and deploy again\.$/);
  },
);

test.each([
  ['a timeout', "SET statement_timeout = '50ms'; SELECT pg_sleep(600)"],
  ['a missing right', 'SET ROLE pg_monitor; DELETE FROM orders'],
])('after %s, the error offers the statement that records a run by hand', async (_, sql) => {
  const db = await stage();
  await db.deploy(SHOP);
  await db.obey(await db.fail(next(sql)));
  expect(await db.deploy(next(sql))).toEqual([]);
});
