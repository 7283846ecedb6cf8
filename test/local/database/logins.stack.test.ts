/** When the laptop's functions use their logins. `test/faults/row-security.stack.test.ts` shows what those can do. */
import { expect, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { appOf, laptop, laptopWith } from '../../support/laptop.ts';

const table = (name: string) => `CREATE TABLE ${name} AS SELECT unnest('{ann,bob}'::text[]) AS tenant;`;
const secure = (name: string) => `ALTER TABLE ${name} ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
  CREATE POLICY own ON ${name} USING (tenant = 'ann');`;

const project = (logins: unknown, sql: string) => ({
  'app.mjs': appOf(`const relaybox = service({ logins: ${JSON.stringify(logins)} });
    relaybox.addMigration('Tables', { folder: 'migrations' });
    relaybox.grantProduce(fn(stack, 'Ask', 'ask.ts'));
    relaybox.addHandler('Tick', { messageType: 'tick', entry: 'tick.ts' })`),
  'migrations/1.sql': sql,
  'ask.ts': `import { withTransaction } from 'relaybox/postgres/lambda';
    export const handler = ({ from }) => withTransaction(async ({ tx }) => (await tx.query(
      \`SELECT current_user || ' sees ' || string_agg(tenant, ',' ORDER BY tenant) AS seen FROM \${from}\`)).rows[0].seen);`,
  'tick.ts': `import { inboxHandler } from 'relaybox/postgres/lambda';
    import { cron } from 'relaybox/schedule';
    export const handler = inboxHandler({ messageType: 'tick', schedule: cron('0 0 1 1 *', 'UTC') },
      (_, { tx }) => tx.query("UPDATE notes SET tenant = tenant"));`,
  'secrets.json': '{}',
});
const EMBEDDED = { RELAYBOX_LOCAL_POSTGRES_URL: '' };
const asking = (run) => (from: string) => run.invoke('Ask', JSON.stringify({ from }));
const NOTES = table('notes') + secure('notes');

test('functions get their logins when a tool turns row security on beside the running app', async () => {
  const run = await laptopWith(EMBEDDED, project(true, table('notes')), '--secrets', 'secrets.json');
  const ask = asking(run);
  expect(await ask('notes')).toBe('postgres sees ann,bob');
  expect(await run.rows("SELECT FROM pg_roles WHERE rolname ~ 'relaybox'")).toEqual([]);

  await run.rows(secure('notes'));
  for (const seen of await Promise.all(['notes', 'notes', 'notes'].map(ask)))
    expect(seen).toMatch(/^relaybox_\w{8}_producer sees ann$/);

  await run.rows(`${table('later')} CREATE VIEW recent AS TABLE notes`);
  expect(await ask('later')).toMatch(/_producer sees ann,bob$/);
  expect(await ask('recent')).toMatch(/_producer sees ann$/);
  await run.stop();
});

test("schedules, commands, saves and reloads work with the logins, and a DBA's role is left out", async () => {
  const files = project(
    { prefix: 'Shop', iam: true, tables: ['notes', 'later'], roles: ['of_the_dba'] },
    NOTES,
  );
  files['app.mjs'] = files['app.mjs'].replace("databaseName: 'app'", "$&, resourceId: 'db-1'");
  const run = await laptopWith(EMBEDDED, files);
  const ask = asking(run);
  expect(await ask('notes')).toBe('Shop_producer sees ann');

  const relaybox = (...args: string[]) => cli([...args, '--url', run.at.database, '--schema', 'relaybox']);
  const planned = 'SELECT id FROM relaybox.inbox_messages WHERE next_attempt_at_utc > now()';
  await expect.poll(() => run.rows(planned)).toHaveLength(1);
  const [{ id }] = await run.rows(planned);
  expect(await relaybox('requeue', String(id), '--now', '--yes')).toMatchObject({ code: 0 });
  await run.says(/Tick .* handled/);

  run.save('ask.ts', files['ask.ts'].replace(' sees ', ' finds '));
  await run.says(/The saved code runs/);
  expect(await ask('notes')).toBe('Shop_producer finds ann');

  run.save('migrations/2.sql', table('later') + secure('later'));
  run.save('app.mjs', `${files['app.mjs']}\n`);
  await expect.poll(() => ask('later')).toBe('Shop_producer finds ann');
  await run.stop();
});

test('a reload revokes the role that has left the list, and keeps one that an SQL file has granted', async () => {
  const sql = `${NOTES} CREATE ROLE sweeper; CREATE POLICY every ON notes TO sweeper USING (true);
    CREATE ROLE gate NOINHERIT IN ROLE sweeper; CREATE ROLE auditor; CREATE ROLE shop_producer IN ROLE auditor`;
  const listing = (role: string) => project({ prefix: 'shop', tables: ['notes'], roles: [role] }, sql);
  const run = await laptopWith(EMBEDDED, listing('sweeper'));
  expect(await asking(run)('notes')).toBe('shop_producer sees ann,bob');

  run.save('app.mjs', listing('gate')['app.mjs']);
  await expect.poll(() => asking(run)('notes')).toBe('shop_producer sees ann');
  expect(await run.rows("SELECT WHERE pg_has_role('shop_producer', 'auditor', 'MEMBER')")).toHaveLength(1);
  await run.stop();
});

test('a login whose only role is missing stops the start, until a file of --migrations creates that role', async () => {
  const files = {
    ...project({ prefix: 'shop', roles: ['app'] }, NOTES),
    'role.sql': 'CREATE ROLE app; GRANT SELECT ON notes TO app',
  };
  await expect(laptopWith(EMBEDDED, files)).rejects.toThrow(/gets its rights from app.*--migrations/);

  const run = await laptopWith(EMBEDDED, files, '--migrations', 'role.sql');
  expect(await asking(run)('notes')).toBe('shop_producer sees ann');
  await run.stop();
});

test('your own server gets no role, and the start says that it ignores a policy', async () => {
  const run = await laptop(project({ prefix: 'never_created', tables: ['notes'] }, NOTES));
  await run.says(/ignore the row-level security of notes here/);
  expect(await asking(run)('notes')).toMatch(/sees ann,bob$/);
  expect(await run.rows("SELECT FROM pg_roles WHERE rolname ~ '^never_created'")).toEqual([]);
  await run.stop();
});
