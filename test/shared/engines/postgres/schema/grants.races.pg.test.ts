import pg from 'pg';
import { afterAll, afterEach, expect, test } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { createLogin } from '../../../../../shared/engines/postgres/schema/grants.ts';
import { asAdmin, urlAs } from '../../../../support/database.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { until } from '../../../../support/until.ts';

const db = await createMigratedDatabase();
const database = connect({ url: db.url });
const other = await new pg.Client(db.url).connect();
const user = `races_${process.pid}`;
await other.query('CREATE TABLE parcels (id int)');

afterEach(() => other.query(`ROLLBACK; DROP OWNED BY ${user}; DROP ROLE ${user}`));
afterAll(async () => {
  await Promise.all([other.end(), database.end()]);
  await db.drop();
});

const blocked = 'SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))';

test.each([
  ['grants rights on the database', `GRANT CONNECT ON DATABASE "${other.database}" TO pg_monitor`],
  ['grants rights on the schema', 'GRANT USAGE ON SCHEMA public TO pg_monitor'],
  ["changes the application's table", 'ALTER TABLE parcels ADD weight int'],
  ['creates the same login', `CREATE ROLE ${user}`],
])('a login is set up while another session %s', async (_, statement) => {
  await other.query(`BEGIN; ${statement}`);
  const login = { for: ['handler'], user, password: 'x', tables: ['parcels'] } as const;
  const settingUp = createLogin(database, postgresNames(), login).catch((error: unknown) => error);
  await until(async () => (await other.query(blocked)).rowCount, Boolean);
  await other.query('COMMIT');

  expect(await settingUp).toEqual([]);
  await asAdmin(urlAs(db.url, user, 'x'), (handler) => handler.query('SELECT FROM parcels, inbox_messages'));
});
