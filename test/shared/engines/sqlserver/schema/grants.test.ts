import { expect, test } from 'vitest';
import type { Database } from '../../../../../shared/engines/sqlserver/driver/database.ts';
import { sqlServerNames } from '../../../../../shared/engines/sqlserver/names.ts';
import { createLogin, grantsSql } from '../../../../../shared/engines/sqlserver/schema/grants.ts';

/** Sets up a login on a server that fails the first statement with this text. */
async function setUp(failing: string, number: number): Promise<{ warnings: string[]; tries: number }> {
  let tries = 0;
  const query = async (text: string) => {
    if (text.includes(failing) && ++tries === 1) throw Object.assign(new Error('refused'), { number });
    return { rows: [] };
  };
  const login = { for: ['maintain'], user: 'maintain', password: 'x' } as const;
  const warnings = await createLogin({ query } as unknown as Database, sqlServerNames(), login);
  return { warnings, tries };
}

test.each([
  ['another session creates it first', 'WITH PASSWORD', 15025],
  ['its grants lose a deadlock', 'ON OBJECT', 1205],
  ['its grant on the server loses a deadlock', 'master.sys', 1205],
])('a login is set up again if %s', async (_, failing, number) => {
  expect(await setUp(failing, number)).toEqual({ warnings: [], tries: 2 });
});

test("a producer may read a job's status, and has no right on the inbox", () => {
  const grants = grantsSql(sqlServerNames(), 'producer', 'app');
  expect(grants).toContain('GRANT EXECUTE ON OBJECT::[dbo].[relaybox_inbox_get] TO [app];');
  expect(grants.join()).not.toContain('[InboxMessages]');
});

test('a missing permission is not tried again', async () => {
  await expect(setUp('WITH PASSWORD', 15247)).rejects.toThrow('refused');
});
