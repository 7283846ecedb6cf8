import { ConfigurationError } from '../../../core/errors.ts';
import { granted, type NewLogin, routinesOf, type WorkerKind } from '../../common/grants.ts';
import { retryLostRace } from '../../common/login-race.ts';
import { deadlock, sqlNumber } from '../driver/connection-errors.ts';
import type { Database } from '../driver/database.ts';
import { type Names, quoted } from '../names.ts';
import { permissionsOf } from './check.ts';

/** The statements that give a database user what one kind of function needs. */
export function grantsSql(names: Names, worker: WorkerKind, login: string): string[] {
  const calls = routinesOf(worker).map((routine) => ({
    object: `${names.schema}.${quoted(routine)}`,
    permission: 'EXECUTE',
  }));
  return [...Map.groupBy([...permissionsOf(names, granted(worker)), ...calls], ({ object }) => object)].map(
    ([object, rights]) =>
      `GRANT ${rights.map(({ permission }) => permission).join(', ')} ON OBJECT::${object} TO ${quoted(login)};`,
  );
}

/** `@p1` is the user and `@p2` the password, which is bound to keep it out of the batch's text. */
const loginSql = `
IF @p1 = SUSER_NAME() OR IS_SRVROLEMEMBER('sysadmin', @p1) = 1
  THROW 50000, N'The login is an administrator. Give the function its own login.', 1;
DECLARE @sql NVARCHAR(MAX) = CASE WHEN SUSER_ID(@p1) IS NULL THEN N'CREATE' ELSE N'ALTER' END
  + N' LOGIN ' + QUOTENAME(@p1) + N' WITH PASSWORD = N''' + REPLACE(@p2, N'''', N'''''') + N''', CHECK_POLICY = OFF;';
EXEC (@sql);
SET @sql = CASE WHEN DATABASE_PRINCIPAL_ID(@p1) IS NULL THEN N'CREATE USER ' + QUOTENAME(@p1) + N' FOR LOGIN '
  ELSE N'ALTER USER ' + QUOTENAME(@p1) + N' WITH LOGIN = ' END + QUOTENAME(@p1);
EXEC (@sql);`;

/** The login or its user was created between our check and our statement. */
const ALREADY_EXISTS = [15025, 15023];

/** A grant waits for another session's, so only a deadlock makes it fail. */
function lostRace(error: unknown): boolean {
  return deadlock(error) || ALREADY_EXISTS.includes(sqlNumber(error) ?? 0);
}

/** Creates or updates a login and its user. It only ever adds rights. Returns a warning for each optional part that it skipped. */
export async function createLogin(database: Database, names: Names, login: NewLogin): Promise<string[]> {
  return await retryLostRace(() => setUpLogin(database, names, login), lostRace);
}

async function setUpLogin(database: Database, names: Names, login: NewLogin): Promise<string[]> {
  const { user, password, tables = [], roles = [] } = login;
  if (password === undefined)
    throw new ConfigurationError(`SQL Server does not support IAM logins. Give ${quoted(user)} a secret.`);
  await database.query(loginSql, [user, password]);
  const warnings: string[] = [];
  const grants = [
    ...login.for.flatMap((worker) => grantsSql(names, worker, user)),
    ...roles.map((role) => `ALTER ROLE ${quoted(role)} ADD MEMBER ${quoted(user)};`),
  ];
  for (const table of tables) {
    const object = (table.includes('.') ? table : `dbo.${table}`).split('.').map(quoted).join('.');
    const { rows } = await database.query('SELECT 1 AS [found] WHERE OBJECT_ID(@p1) IS NOT NULL', [object]);
    if (rows.length === 0) warnings.push(`The table ${table} does not exist yet`);
    else grants.push(`GRANT SELECT, INSERT, UPDATE, DELETE ON OBJECT::${object} TO ${quoted(user)};`);
  }
  await database.query(grants.join('\n'));
  if (!login.for.includes('maintain')) return warnings;
  // A server permission can only be granted from master.
  await database
    .query('EXEC master.sys.sp_executesql @p1', [`GRANT VIEW SERVER STATE TO ${quoted(user)}`])
    .catch((error: unknown) => {
      if (lostRace(error)) throw error;
      warnings.push(
        'VIEW SERVER STATE could not be granted, so the maintain function cannot see long-running transactions',
      );
    });
  return warnings;
}
