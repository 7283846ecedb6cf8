import { expect, onTestFinished, test } from 'vitest';
import { folderFunction } from '../../shared/lambda/postgres/sql-folder.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { readFolder } from '../../shared/migrations/folder/read-folder.ts';
import { projectFolder } from '../support/project-folder.ts';
import { serveSecrets } from '../support/secrets-manager.ts';
import { advisoryLocks } from '../support/session-locks.ts';
import { SHOP, stage } from '../support/stage.ts';
import { startPgBouncer } from './pgbouncer.ts';

test.each([
  { rotates: true, proxy: false },
  { rotates: false, proxy: true },
])('a folder is refused behind PgBouncer, and leaves nothing there: %o', async ({ rotates, proxy }) => {
  const db = await stage();
  const { port, ca, stop } = await startPgBouncer(db.url, rotates);
  onTestFinished(stop);
  await serveSecrets(() => db.url);
  const secretArn = 'arn:aws:secretsmanager:us-east-1:111122223333:secret:database';
  const host = { host: 'localhost', port, ca, database: db.name, secretArn, proxy };
  const settings = readSettings({ RELAYBOX_DATABASE: JSON.stringify(host) });
  const handler = folderFunction({ id: 'Tables', files: readFolder(projectFolder(SHOP)) }, settings);
  await expect(handler({})).rejects.toThrow('Set migrationHostname or migrationPort');
  expect(await advisoryLocks(db.pool)).toBe(0);
  expect(await db.deploy(SHOP)).toHaveLength(2);
});
