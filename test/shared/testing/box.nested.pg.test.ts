import { afterAll, beforeEach, expect, inject, it } from 'vitest';
import { TransactionError } from '../../../shared/index.ts';
import { inboxHandler, sqsConsumer, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';
import { watchWarnings } from '../../support/warnings.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: 'CREATE TABLE credits (cents int)',
});
afterAll(() => box.close());
beforeEach(() => box.reset().then(() => box.query('TRUNCATE credits')));

/** It has no context and no settings, and the environment names no database. */
const credit = (nested?: 'join') =>
  withTransaction(
    async ({ tx, outbox }) => {
      await tx.query('INSERT INTO credits VALUES (500)');
      await outbox.add({ destination: 'events', messageType: 'credited', payload: {} });
    },
    { nested },
  );

const failsOnce = (nested?: 'join') => async (message: { attempt: number }) => {
  await credit(nested);
  if (message.attempt === 1) throw new Error('not yet');
};

async function creditsAfterRetry(handler: Parameters<typeof box.deliver>[0]): Promise<number[]> {
  await box.deliver(handler, 'refund', {});
  await box.advance('1h');
  await box.runUntilIdle({ handlers: [{ handler, messageTypes: ['refund'] }] });
  return [(await box.query('SELECT * FROM credits')).length, (await box.added()).length];
}

it.each([
  ['a handler', inboxHandler({ messageType: 'refund' }, failsOnce('join'))],
  ['a consumer', sqsConsumer({}, failsOnce('join'))],
])('lets shared code join %s, so that a retry writes once', async (_, handler) => {
  expect(await creditsAfterRetry(handler)).toEqual([1, 1]);
});

it('runs a separate call on the test database too, and warns once', async () => {
  const warnings = watchWarnings();
  expect(await creditsAfterRetry(inboxHandler({ messageType: 'refund' }, failsOnce()))).toEqual([2, 2]);
  expect(warnings()).toEqual([expect.stringContaining('withTransaction')]);
});

it('refuses a join after the handler has thrown', async () => {
  const gate = Promise.withResolvers<void>();
  let late: Promise<unknown> | undefined;
  const handler = inboxHandler({ messageType: 'refund' }, () => {
    late = gate.promise.then(() => credit('join'));
    throw new Error('no');
  });
  await box.deliver(handler, 'refund', {});
  gate.resolve();
  await expect(late).rejects.toThrow(TransactionError);
});

it("lets shared code join a call that has the box's context", async () => {
  await withTransaction(() => credit('join'), { context: box.context() });
  expect(await box.added()).toHaveLength(1);
});

it("does not take a duplicate that a consumer adds for a duplicate of the consumer's message", async () => {
  const job = { source: 'me', id: '1', messageType: 'job', payload: 1 };
  const consumer = sqsConsumer({}, async (_, { inbox }) => void (await inbox.add([job, job])));
  expect(await box.deliver(consumer, 'refund', {})).toMatchObject({ outcome: 'processed' });
});
