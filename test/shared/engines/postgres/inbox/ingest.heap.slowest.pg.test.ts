import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, inject, onTestFinished, test } from 'vitest';
import { testRelaybox } from '../../../../../shared/testing/index.ts';

test('a record that maps to the limit is stored within a 256 MB heap, also with wide characters', async () => {
  const box = await testRelaybox({ url: inject('postgresUrl') });
  onTestFinished(() => box.close());
  await promisify(execFile)(process.execPath, ['--max-old-space-size=256', 'test/fixtures/at-the-limit.ts'], {
    env: { RELAYBOX_DATABASE_URL: box.url },
  });
  const rows = await box.query(
    'SELECT state, length(payload), right(payload, 4) AS tail FROM inbox_messages',
  );
  expect(rows).toEqual(Array(74).fill({ state: 0, length: 900_005, tail: 'x€"]' }));
});
