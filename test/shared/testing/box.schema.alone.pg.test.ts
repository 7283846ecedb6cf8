import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { inboxHandler } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';
import { watchWarnings } from '../../support/warnings.ts';

const url = inject('postgresUrl');

test('a box with a schema of its own leaves `public` to the migration tool', async () => {
  const box = await testRelaybox({
    url,
    tables: { schema: 'relaybox' },
    migrations: 'DROP SCHEMA public CASCADE; CREATE SCHEMA public',
  });
  onTestFinished(() => box.close());
  const handler = inboxHandler({ messageType: 'placed' }, () => undefined);
  await box.query(`SELECT relaybox.relaybox_add('orders', 'placed', '{}')`);
  await box.runUntilIdle({ handlers: [handler] });
  expect(await box.received()).toMatchObject([{ outcome: 'processed' }]);
});

test('a box says that it does not follow RELAYBOX_SCHEMA', async () => {
  const warnings = watchWarnings();
  vi.stubEnv('RELAYBOX_SCHEMA', 'relaybox');
  onTestFinished(() => void vi.unstubAllEnvs());
  const box = await testRelaybox({ url });
  onTestFinished(() => box.close());
  expect(await box.query('SELECT FROM public.outbox_messages')).toEqual([]);
  expect(warnings()).toEqual([expect.stringContaining("tables: { schema: 'relaybox' }")]);
});
