import { expect, it } from 'vitest';
import { fixCommand } from '../../../../cli/console/page/fix-command.ts';
import { RECOVER } from '../../../../shared/engines/common/migration/drift.ts';

it.for([
  'Run REINDEX DATABASE CONCURRENTLY app, then ALTER DATABASE app REFRESH COLLATION VERSION',
  'Then run SET default_transaction_read_only = off, and after it, in the same session, ALTER ROLE ALL RESET default_transaction_read_only',
  'To end it, run COMMIT PREPARED or ROLLBACK PREPARED, as its coordinator decided, with its gid from pg_prepared_xacts',
  'To end it, run KILL with its request_owner_guid from sys.dm_tran_locks',
  'Run GRANT SELECT ON t TO <login>',
  'Run DROP INDEX "a\u200bb"',
  'Run REVOKE CREATE ON SCHEMA public FROM PUBLIC',
  'Run ALTER TABLE t ALTER COLUMN c TYPE timestamptz USING c::timestamptz',
  'Run "relaybox migrate" only if the advice above says so.',
  RECOVER,
  'Run TRUNCATE outbox_messages',
])('offers nothing for steps, placeholders and unknown statements: %s', (advice) => {
  expect(fixCommand(advice)).toBeUndefined();
});

it.for([
  'KILL 57',
  'ALTER DATABASE CURRENT SET AUTO_CLOSE OFF',
  'ALTER INDEX [a]]b] ON [dbo].[Outbox Messages] SET (ALLOW_PAGE_LOCKS = OFF)',
])("offers SQL Server's %s", (statement) => {
  expect(fixCommand(`Ask its owner, or run ${statement}.`)).toBe(statement);
});

it('migrates the schema that the console shows', () => {
  const advice = 'Run "relaybox migrate" to repair it.';
  expect(fixCommand(advice)).toBe('relaybox migrate');
  expect(fixCommand(advice, 'my app')).toBe("relaybox migrate --schema 'my app'");
});
