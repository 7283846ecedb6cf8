import { expect, inject, onTestFinished, test } from 'vitest';
import { inboxHandler } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';
import { watchWarnings } from '../../support/warnings.ts';

// A process gives each warning once, so this test has a file of its own.
test('the box causes no warning', async () => {
  const warnings = watchWarnings();
  const box = await testRelaybox({ url: inject('postgresUrl') });
  onTestFinished(() => box.close());
  const handler = inboxHandler({ messageType: 'placed' }, () => undefined);
  expect(await box.deliver(handler, 'placed', {})).toMatchObject({ outcome: 'processed' });
  expect(warnings()).toEqual([]);
});
