import { expect, onTestFinished, test, vi } from 'vitest';
import { Cleanup } from '../../local/cleanup.ts';
import { openDatabase, query } from '../../local/database/database.ts';
import { migrate } from '../../local/database/migrations.ts';
import { projectFolder } from '../support/project-folder.ts';

test('`relaybox local` runs each file of --migrations once', async () => {
  const cleanup = new Cleanup();
  onTestFinished(() => cleanup.run());
  const url = await openDatabase(cleanup, 'sqlserver');
  const folder = projectFolder({
    '1.sql': 'CREATE TABLE prices (cents INT); INSERT INTO prices VALUES (5);',
    '2.sql': 'UPDATE prices SET cents = cents * 100;',
  });
  await migrate(url, 'sqlserver', [folder], vi.fn());
  await migrate(url, 'sqlserver', [folder], vi.fn());
  expect(await query('sqlserver', url, 'SELECT cents FROM prices')).toEqual([{ cents: 500 }]);
});
