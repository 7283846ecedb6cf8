import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { errorText } from '../../shared/core/error-text.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { extract, withSources } from '../support/guides.ts';
import { createMigratedDatabase } from '../support/migrated.ts';
import { LONG_MS } from '../support/patience.ts';
import { projectFolder } from '../support/project-folder.ts';

const db = await createMigratedDatabase();
afterAll(() => closeConnections().then(db.drop));

function drizzleExample() {
  const source = readFileSync('examples/shop/shared/migrate.ts', 'utf8');
  const folder = projectFolder({
    'migrate.ts': withSources(source).replace('__dirname', 'import.meta.dirname'),
    'drizzle/0000.sql': 'ALTER TABLE orders ADD note text',
    'drizzle/meta/_journal.json': '{"entries":[{"when":1,"tag":"0000"}]}',
  });
  return import(`${folder}/migrate.ts`);
}

describe.each([
  ['Kysely', () => import(`${extract('../migrations')}/functions/migrate.ts`)],
  ['Drizzle', drizzleExample],
])('the function for %s', (_, load) => {
  test('fails with its reason, lets requests pass beside a reader, and then migrates', async () => {
    vi.stubEnv('RELAYBOX_DATABASE_URL', db.url);
    const { handler } = await load();
    const deploy = () => handler({}, { getRemainingTimeInMillis: () => LONG_MS });
    await db.pool.query('DROP TABLE IF EXISTS orders');
    expect(await deploy().catch(errorText)).toContain('"orders" does not exist');

    await db.pool.query('CREATE TABLE orders ()');
    const reader = await db.pool.connect();
    onTestFinished(() => reader.release(true));
    await reader.query('BEGIN; TABLE orders');
    const deployment = deploy();
    const waiting =
      "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'relation'";
    await expect.poll(async () => (await db.pool.query(waiting)).rowCount).toBe(1);
    await db.pool.query('TABLE orders');
    await reader.query('COMMIT');
    await deployment;
    expect((await db.pool.query('TABLE orders')).fields).toMatchObject([{ name: 'note' }]);
  });
});
