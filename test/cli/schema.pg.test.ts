import { afterAll, expect, it } from 'vitest';
import { cli } from '../support/cli.ts';
import { engine } from '../support/engine/engine.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

const sql = (postgres: string) => db.sql({ postgres, sqlserver: '' });
const complaint = async () => (await cli(['failed', '--url', db.url])).stderr;

it('a missing column is called damage only if no migration is missing', async () => {
  await sql('ALTER TABLE outbox_messages DROP COLUMN tenant CASCADE');
  expect(await complaint()).toContain('A table or column is missing');

  await sql('DELETE FROM relaybox_schema_version WHERE version >= 21');
  const stderr = await complaint();
  expect(stderr).toContain('is missing migration 0021');
  expect(stderr).not.toContain('--start-empty');
});
