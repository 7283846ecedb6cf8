import { expect, onTestFinished, test } from 'vitest';
import { workers } from '../../../shared/engines/common/grants.ts';
import { connect } from '../../../shared/engines/postgres/driver/connections.ts';
import { postgresNames } from '../../../shared/engines/postgres/names.ts';
import { createLogin } from '../../../shared/engines/postgres/schema/grants.ts';
import { migrate } from '../../../shared/engines/postgres/schema/migrate.ts';
import { asAdmin, urlAs } from '../../support/database.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { blockOf } from '../../support/recipes.ts';

test("an owner that is no superuser removes one pull request's schema and logins, and nothing else", async () => {
  const db = await createMigratedDatabase();
  const prefix = `pr_${process.pid}`;
  const [master, neighbour] = [`${prefix}_master`, `${prefix}0_handler`];
  await db.pool.query(`CREATE ROLE ${master} LOGIN CREATEROLE PASSWORD 'x';
    ALTER DATABASE "${new URL(db.url).pathname.slice(1)}" OWNER TO ${master};
    CREATE TABLE parcels (id serial); ALTER TABLE parcels OWNER TO ${master}`);
  const database = connect({ url: urlAs(db.url, master, 'x') });
  onTestFinished(async () => {
    await database.end();
    await db.pool.query(`REASSIGN OWNED BY ${master} TO CURRENT_USER;
      DROP OWNED BY ${neighbour}, ${master}; DROP ROLE ${neighbour}, ${master}`);
    await db.drop();
  });
  const names = postgresNames({ schema: prefix });
  const login = { password: 'x', tables: ['parcels'] };
  await migrate(database, names);
  for (const kind of workers)
    await createLogin(database, names, { ...login, for: [kind], user: `${prefix}_${kind}` });
  await createLogin(database, names, { ...login, for: [], user: neighbour });

  await database.query(blockOf('pull-request-stacks', 'sql').replaceAll('pr_123', prefix));

  const { rows } = await db.pool.query(`SELECT rolname AS name FROM pg_roles WHERE rolname ~ '^${prefix}_'
    UNION SELECT nspname FROM pg_namespace WHERE nspname = '${prefix}'`);
  expect(rows).toEqual([{ name: master }]);
  await asAdmin(urlAs(db.url, neighbour, 'x'), (handler) => handler.query('SELECT FROM parcels'));
});
