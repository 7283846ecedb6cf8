import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { createMigratedDatabase } from '../../support/migrated.ts';

it('a call that waits for its turn keeps its long text off the heap, and stores it whole', async ({
  onTestFinished,
}) => {
  const { url, pool, drop } = await createMigratedDatabase();
  onTestFinished(drop);
  await pool.query('CREATE TABLE mails (one text, list text[])');
  const env = {
    ...process.env,
    RELAYBOX_DATABASE_URL: url,
    POWERTOOLS_METRICS_DISABLED: 'true',
    POWERTOOLS_LOG_LEVEL: 'SILENT',
  };
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ['--expose-gc', 'test/fixtures/waiting-calls.ts'],
    { env },
  );
  // The text alone would take 100,000 bytes.
  for (const call of ['outbox', 'inbox', 'query'])
    expect.soft(JSON.parse(stdout)[call], call).toBeLessThan(40_000);

  const { rows } = await pool.query(`
    SELECT payload FROM outbox_messages UNION SELECT payload FROM inbox_messages
    UNION SELECT one FROM mails UNION SELECT list[1] FROM mails`);
  expect(rows).toEqual([{ payload: JSON.stringify({ html: '<p>Now only 10 €</p>'.repeat(2_500) }) }]);
});
