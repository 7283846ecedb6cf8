import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { Cleanup } from '../../../local/cleanup.ts';
import { AppDatabases } from '../../../local/database/app-databases.ts';
import { type AppDatabase, query } from '../../../local/database/database.ts';
import { createEmptyDatabase, urlAs } from '../../support/database.ts';
import { scratchFolder } from '../../support/scratch.ts';

const server = inject('postgresUrl');
const databaseOf = (name: string, source: string, stack: string): AppDatabase => ({
  name,
  services: [{ source, stack, schema: undefined }],
  functions: [],
});
const orders = databaseOf('app', 'orders', 'Shop');
const billing = databaseOf('Money (EU)', 'billing', 'Finance');

/** One start of `relaybox local`. */
function start(url: string | undefined, ...migrations: string[]) {
  const cleanup = new Cleanup();
  onTestFinished(() => cleanup.run());
  const said: string[] = [];
  const say = (line: string): void => void said.push(line);
  const databases = new AppDatabases(cleanup, { engine: 'postgres', url, migrations, say });
  const open = async (...app: AppDatabase[]) => (await databases.open(app)).map((each) => each.url);
  return { open, said, stop: () => cleanup.run() };
}

async function ownDatabase() {
  const own = await createEmptyDatabase();
  onTestFinished(async () => {
    const beside = await query(
      'postgres',
      server,
      `SELECT datname FROM pg_database WHERE starts_with(datname, '${own.name.slice(0, 27)}_')`,
    );
    for (const { datname } of beside)
      await query('postgres', server, `DROP DATABASE ${datname} WITH (FORCE)`);
    await own.drop();
  });
  return own;
}

function creating(table: string, name = `${table}.sql`): string {
  const file = join(scratchFolder(), name);
  writeFileSync(file, `CREATE TABLE ${table} ()`);
  return file;
}

async function tablesAt(url = ''): Promise<unknown[]> {
  const rows = await query(
    'postgres',
    url,
    "SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1",
  );
  return rows.map(({ tablename }) => tablename);
}

function warnings(): () => string {
  const emit = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => emit.mockRestore());
  return () => emit.mock.calls.map(([text]) => text).join('\n');
}

test('a path is for the database, source or stack that it names, or else for all', async () => {
  vi.stubEnv('RELAYBOX_LOCAL_POSTGRES_URL', server);
  onTestFinished(() => void vi.unstubAllEnvs());
  const paths = [
    `app=${creating('a')}`,
    `billing=${creating('b')}`,
    `Finance=${creating('c')}`,
    creating('d', 'x=y.sql'),
  ];
  const { open, stop } = start(undefined, ...paths);
  const [first = '', second] = await open(orders, billing);
  expect([await tablesAt(first), await tablesAt(second)]).toEqual([
    ['a', 'd'],
    ['b', 'c', 'd'],
  ]);
  await stop();
  await expect(tablesAt(first)).rejects.toThrow('does not exist');
});

test.each([
  [
    'biling=db',
    /no database, source or stack named "biling".*app, orders, Shop, Money \(EU\), billing, Finance/,
  ],
  ['billing=', /needs a path/],
])('--migrations %s is refused before a database is made', async (value, reason) => {
  await expect(start('postgres://127.0.0.1:1/none', value).open(orders, billing)).rejects.toThrow(reason);
});

test('an app with one database runs on --url itself, and keeps it when a reload adds another', async () => {
  const { url } = await ownDatabase();
  const { open } = start(url);
  expect(await open(orders)).toEqual([url]);
  const [added, kept] = await open(billing, orders);
  expect(kept).toBe(url);
  expect(added).not.toBe(url);
});

test('the databases beside --url stay, and the next start finds them in any order', async () => {
  const { url } = await ownDatabase();
  const paths = [`orders=${creating('a')}`, `billing=${creating('b')}`];
  const before = start(url, ...paths);
  const [first, second] = await before.open(orders, billing);
  await before.stop();
  const [, ...again] = await start(url, ...paths).open(databaseOf('app', 'mail', 'Mail'), billing, orders);
  expect(again).toEqual([second, first]);
  expect([await tablesAt(first), await tablesAt(second), await tablesAt(url)]).toEqual([['a'], ['b'], []]);
});

test('a database is found again when a stack that sorts earlier joins it', async () => {
  const { url } = await ownDatabase();
  const before = await start(url).open(orders, billing);
  // The name that 0.5.0 gives it.
  expect(before[0]).toMatch(/_app_099549$/);
  const joined = { ...orders, services: [...orders.services, ...databaseOf('app', 'ads', 'Ads').services] };
  const { open, said } = start(url);
  expect(await open(joined, billing)).toEqual(before);
  expect(said).toEqual([]);
});

test.each([
  ['its source changes', [databaseOf('app', 'sales', 'Shop'), billing]],
  ['it becomes the only one', [orders]],
])('a database that the app leaves is named, if %s', async (_, app) => {
  const { url } = await ownDatabase();
  const [before = ''] = await start(url).open(orders, billing);
  const { open, said } = start(url);
  const [after = ''] = await open(...app);
  const [left, used] = [before, after].map((each) => new URL(each).pathname.slice(1));
  expect(said).toEqual([expect.stringContaining(`runs on ${used}, and no longer on ${left},`)]);
});

test('the advice for a replaced database brings the old data back', async () => {
  const { url } = await ownDatabase();
  const renamed = [databaseOf('app', 'sales', 'Shop'), billing];
  const [before = ''] = await start(url, `orders=${creating('a')}`).open(orders, billing);
  const { open, said } = start(url);
  const [after = ''] = await open(...renamed);
  expect(said.join()).toContain('rename the new database, and give its name to the old one');
  const [old, replacement] = [before, after].map((each) => new URL(each).pathname.slice(1));
  await query('postgres', server, `ALTER DATABASE ${replacement} RENAME TO ${replacement}_unused`);
  await query('postgres', server, `ALTER DATABASE ${old} RENAME TO ${replacement}`);
  const again = start(url);
  expect(await tablesAt((await again.open(...renamed))[0])).toEqual(['a']);
  expect(again.said).toEqual([]);
});

test('the advice for a database that becomes the only one brings the old data back', async () => {
  const { url } = await ownDatabase();
  const [before = ''] = await start(url, `orders=${creating('a')}`).open(orders, billing);
  const { open, said } = start(url);
  await open(orders);
  expect(said.join()).toContain('pass the old database in --url');
  const again = start(before);
  expect(await tablesAt((await again.open(orders))[0])).toEqual(['a']);
  expect(again.said).toEqual([]);
});

test('the advice for stages that fall back to --url gives each its own data back', async () => {
  const { url, name, pool } = await ownDatabase();
  const stages = (source: string) => ['Dev', 'Prod'].map((stack) => databaseOf('app', source, stack));
  const paths = [`Dev=${creating('dev')}`, `Prod=${creating('prod')}`];
  const before = await start(url, ...paths).open(...stages('orders'));
  await pool.query('CREATE TABLE kept ()');
  warnings();
  const { open, said } = start(url);
  expect(await open(...stages('sales'))).toEqual([url, url]);
  expect(said.join()).toContain(`runs on ${name}, and no longer`);
  for (const [place, stack] of ['Dev', 'Prod'].entries()) {
    const old = new URL(before[place] ?? '').pathname.slice(1);
    const [, wanted] = new RegExp(`(\\w+) for ${stack}`).exec(said.join()) ?? [];
    await query('postgres', server, `ALTER DATABASE ${old} RENAME TO ${wanted}`);
  }
  const again = start(url);
  const [dev, prod] = await again.open(...stages('sales'));
  expect([await tablesAt(dev), await tablesAt(prod)]).toEqual([['dev'], ['prod']]);
  expect(again.said).toEqual([]);
});

test('a database at --url that already has tables stays shared, with a warning', async () => {
  const { url, pool } = await ownDatabase();
  await pool.query('CREATE TABLE kept ()');
  const said = warnings();
  expect(await start(url, creating('a')).open(orders, billing)).toEqual([url, url]);
  expect(await tablesAt(url)).toEqual(['a', 'kept']);
  expect(said()).toMatch(/app \(Shop\) and Money \(EU\) \(Finance\) share .* pass an empty database/);
});

test('a login that may create no database still runs the app, with a warning', async () => {
  const user = `user_${randomUUID().slice(0, 8)}`;
  onTestFinished(async () => void (await query('postgres', server, `DROP ROLE ${user}`)));
  const own = await ownDatabase();
  await own.pool.query(`CREATE ROLE ${user} LOGIN PASSWORD 'p'; GRANT CREATE ON SCHEMA public TO ${user};
    GRANT CREATE ON DATABASE ${new URL(own.url).pathname.slice(1)} TO ${user}`);
  const url = urlAs(own.url, user, 'p');
  const said = warnings();
  expect(await start(url, creating('a')).open(orders, billing)).toEqual([url, url]);
  expect(await tablesAt(url)).toEqual(['a']);
  expect(said()).toMatch(/Could not create a database.*permission denied/);
});

test.each([
  ['creates', 'CREATE ROLE reader; -- for reports'],
  ['replaces', 'DROP ROLE IF EXISTS reader; CREATE USER reader;'],
])('a file that %s a role runs on every database', async (_, sql) => {
  const role = `reader_${randomUUID().slice(0, 8)}`;
  onTestFinished(async () => void (await query('postgres', server, `DROP ROLE ${role}`)));
  const { url } = await ownDatabase();
  const file = join(scratchFolder(), 'role.sql');
  writeFileSync(file, `${sql}\nCREATE TABLE a (); GRANT SELECT ON a TO reader`.replaceAll('reader', role));
  await start(url, file).open(orders, billing);
  const [first, second] = await start(url, file).open(orders, billing);
  expect([await tablesAt(first), await tablesAt(second)]).toEqual([['a'], ['a']]);
});
