import { expect, inject, onTestFinished, test } from 'vitest';
import { inboxHandler, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';

async function openBox() {
  const box = await testRelaybox({ url: inject('postgresUrl') });
  onTestFinished(() => box.close());
  return box;
}

test("closing a box leaves another box's handler running", async () => {
  const [closed, open] = await Promise.all([openBox(), openBox()]);
  await withTransaction(({ tx }) => tx.query('SELECT 1'), { context: closed.context() });
  const handler = inboxHandler({ messageType: 'placed' }, async (_, { tx }) => {
    await closed.close();
    await tx.query('SELECT 1');
  });
  expect(await open.deliver(handler, 'placed', {})).toMatchObject({ outcome: 'processed' });
});

test('runUntilIdle takes several functions as a list, and says so for an object or one function', async () => {
  const box = await openBox();
  const handler = inboxHandler({ messageType: 'placed' }, () => undefined);
  await expect(box.runUntilIdle({ handlers: { handler } })).rejects.toThrow('Object.values(handlers)');
  await expect(box.runUntilIdle({ consumers: handler })).rejects.toThrow('`consumers` to be an array');
  await expect(box.runUntilIdle({ handlers: new Set([handler]) })).resolves.toBeUndefined();
});
