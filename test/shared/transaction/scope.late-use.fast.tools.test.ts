import sql from 'mssql';
import { expect, test } from 'vitest';
import { entryServer, sqlServerEntries } from '../../support/sqlserver-entries.ts';
import { watchWarnings } from '../../support/warnings.ts';

test('on SQL Server, a forgotten request that starts after the return is refused, and warns', async () => {
  const { settings, sent } = await entryServer(['written', 'forgotten'], undefined);
  const warnings = watchWarnings();
  let forgotten: Promise<unknown> | undefined;

  await sqlServerEntries.withTransaction(async (tx) => {
    await tx.query('INSERT written', []);
    forgotten = new sql.Request(tx).query('INSERT forgotten').catch(String);
  }, settings);

  expect(await forgotten).toContain('The transaction has ended');
  expect(sent()).toBe('written, commit');
  expect(warnings()).toEqual([expect.stringContaining('after their transaction had committed')]);
});
