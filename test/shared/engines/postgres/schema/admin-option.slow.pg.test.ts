/** After an upgrade from PostgreSQL 14, the master has no admin option on its roles, as if a superuser had created them. */
import { expect, test } from 'vitest';
import { master } from '../../../../support/rds-like.ts';
import { startRightsServer } from '../../../../support/rights.ts';

const { version, sql, adminOf } = await startRightsServer();

async function deploy(roles: string[] = []): Promise<void> {
  const admin = adminOf();
  await admin.migrate({});
  await admin.createLogin({ for: ['relay'], user: 'shop_relay', password: master.password });
  await admin.createLogin({ for: ['handler'], user: 'shop_handler', password: master.password, roles });
}

const UPGRADED =
  'CREATE ROLE shop_relay LOGIN; CREATE ROLE shop_handler LOGIN; CREATE ROLE other_relay LOGIN;';
const statementsOf = (error: string) => error.slice(error.indexOf('GRANT '));

test.runIf(version < 16)('before PostgreSQL 16, the master needs no admin option', async () => {
  await sql('postgres', UPGRADED);
  await deploy();
  expect(await sql('shop_relay', 'SELECT current_user')).toEqual([{ current_user: 'shop_relay' }]);
});

test.runIf(version >= 16)(
  "the error names one statement that lets the master set up all of a stack's logins",
  async () => {
    await sql('postgres', UPGRADED);
    const statement = statementsOf(await deploy().then(String, String));
    expect(statement).toBe('GRANT shop_handler, shop_relay TO master WITH ADMIN OPTION, INHERIT FALSE;');

    await sql('postgres', statement);
    await deploy();
    expect(await sql('shop_handler', 'SELECT current_user')).toEqual([{ current_user: 'shop_handler' }]);
  },
);

test.runIf(version >= 16)(
  'the advice for logins.roles leaves the master the rights that it inherits',
  async () => {
    await sql(
      'postgres',
      'CREATE ROLE app ROLE master; CREATE ROLE staff; CREATE TABLE orders (); ALTER TABLE orders OWNER TO app',
    );
    await sql('postgres', statementsOf(await deploy(['app', 'staff']).then(String, String)));

    await deploy(['app', 'staff']);
    await sql('master', 'ALTER TABLE orders ADD note text');
    expect(await sql('shop_handler', 'TABLE orders')).toEqual([]);
  },
);
