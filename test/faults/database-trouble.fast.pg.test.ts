/** A full disk or a broken connection is not the message's fault, and repeats no call that must run once. */
import { afterAll, beforeEach, expect, inject, test, vi } from 'vitest';
import { inboxHandler } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
beforeEach(() => box.reset());
afterAll(() => box.close());

const FULL_DISK = 'DO $$ BEGIN RAISE disk_full; END $$';
const CUT = 'SELECT pg_terminate_backend(pg_backend_pid())';
const messageType = 'due';

async function runFor(rounds: number, handler): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    await box.advance('10m');
    await handler({}, box.context());
  }
}

const outcomes = async () => (await box.received(messageType)).map(({ outcome }) => outcome);

test.each<[string, (tx) => Promise<unknown>]>([
  ['throws', (tx) => tx.query(FULL_DISK)],
  ['catches', (tx) => tx.query(FULL_DISK).catch(() => undefined)],
])('a handler that %s the error of a full disk uses up no attempts', async (_, write) => {
  let full = true;
  const onFailed = vi.fn();
  const handler = inboxHandler({ messageType, maxRetries: 1, onFailed }, (_, { tx }) => full && write(tx));
  await box.deliver(handler, messageType, {});
  await runFor(4, handler);
  full = false;
  await runFor(1, handler);
  expect([await outcomes(), onFailed.mock.calls]).toEqual([['processed'], []]);
});

test.each([FULL_DISK, CUT])("with onLeaseLost: 'fail', a message is Failed after %s", async (text) => {
  const handle = vi.fn((_, { tx }) => tx.query(text));
  const handler = inboxHandler({ messageType, onLeaseLost: 'fail' }, handle);
  await box.deliver(handler, messageType, {});
  await runFor(2, handler);
  expect([await outcomes(), handle.mock.calls.length]).toEqual([['failed'], 1]);
});

test.each([
  [CUT, 'retry'],
  ['SELECT 1 / 0', 'fail'],
] as const)('%s is retried with onLeaseLost: %s', async (text, onLeaseLost) => {
  const handler = inboxHandler(
    { messageType, onLeaseLost },
    ({ attempt }, { tx }) => attempt === 1 && tx.query(text),
  );
  await box.deliver(handler, messageType, {});
  await runFor(1, handler);
  expect(await outcomes()).toEqual(['processed']);
});
