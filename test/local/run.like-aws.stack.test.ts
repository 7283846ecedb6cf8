import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { appOf, laptop, laptopWith } from '../support/laptop.ts';

const clock = `import { withTransaction } from 'relaybox/postgres/lambda';
  export const handler = () => withTransaction(async ({ tx }) => ({
    nine: new Date(2027, 0, 3, 9).toISOString(),
    number: (1234.5).toLocaleString(),
    server: (await tx.query('SHOW timezone')).rows[0].TimeZone,
  }));`;

test.each([
  ['runs in UTC', '', '', { nine: '2027-01-03T09:00:00.000Z', server: 'UTC' }],
  [
    "keeps the machine's zone if the app sets one",
    '',
    'Asia/Tokyo',
    { nine: '2027-01-03T00:00:00.000Z', server: 'Asia/Tokyo' },
  ],
  [
    "keeps the machine's zone on the user's server",
    inject('postgresUrl'),
    '',
    { nine: '2027-01-03T00:00:00.000Z' },
  ],
])('the laptop %s', async (_, server, zone, expected) => {
  const app = appOf(
    `service().grantProduce(fn(stack, 'Clock', 'clock.ts', {}, ${zone ? `{ TZ: '${zone}' }` : '{}'}))`,
  );
  const run = await laptopWith(
    { TZ: 'Asia/Tokyo', LANG: 'de_DE.UTF-8', RELAYBOX_LOCAL_POSTGRES_URL: server },
    { 'app.mjs': app, 'clock.ts': clock },
  );
  expect(await run.invoke('Clock')).toMatchObject({ ...expected, number: '1,234.5' });
  await run.stop();
});

const ledger = {
  'app.mjs': appOf(`const relaybox = service({ logins: { tables: ['ledger'] } });
    relaybox.addMigration('Tables', { folder: 'migrations' });
    relaybox.addHandler('Post', { messageType: 'entry.due', entry: 'post.ts' });`),
  'migrations/1.sql': 'CREATE TABLE ledger (n serial)',
  'post.ts': `import pg from 'pg';
    import { inboxHandler } from 'relaybox/postgres/lambda';
    const pool = new pg.Pool({ connectionString: process.env.RELAYBOX_DATABASE_URL });
    export const handler = inboxHandler({ messageType: 'entry.due' }, () => pool.query('INSERT INTO ledger DEFAULT VALUES'));`,
};

test('the laptop names a write outside tx, with no watcher in a bundle', async () => {
  const run = await laptop(ledger);
  await run.invoke('entry.due');
  await run.says(/Post .*"entry.due", your code wrote to the database outside tx/);
  await run.stop();
  run.output.text = '';

  const assembly = join(run.cwd, 'cdk.out');
  const bundles = readdirSync(assembly, { recursive: true }).filter((file) => /index\.[cm]?js$/.test(file));
  expect(bundles.length).toBeGreaterThan(3);
  expect(
    bundles.filter((file) =>
      /promiseHooks|net\.client\.socket/.test(readFileSync(join(assembly, file), 'utf8')),
    ),
  ).toEqual([]);
});
