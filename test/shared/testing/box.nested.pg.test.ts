import { afterAll, beforeEach, expect, inject, it } from 'vitest';
import {
  inboxHandler,
  sqsConsumer,
  type Tools,
  withTransaction,
} from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: 'CREATE TABLE credits (cents int)',
});
afterAll(() => box.close());
beforeEach(() => box.reset().then(() => box.query('TRUNCATE credits')));

async function credit({ tx, outbox }: Tools): Promise<void> {
  await tx.query('INSERT INTO credits VALUES (500)');
  await outbox.add({ destination: 'events', messageType: 'credited', payload: {} });
}

/** It has no context and no settings, and the environment names no database. */
const creditAlone = () => withTransaction(credit, { nested: 'separate' });

const failsOnce = (work) => async (message: { attempt: number }, tools: Tools) => {
  await work(tools);
  if (message.attempt === 1) throw new Error('not yet');
};

async function creditsAfterRetry(handler: Parameters<typeof box.deliver>[0]): Promise<number[]> {
  await box.deliver(handler, 'refund', {});
  await box.advance('1h');
  await box.runUntilIdle({ handlers: [{ handler, messageTypes: ['refund'] }] });
  return [(await box.query('SELECT * FROM credits')).length, (await box.added()).length];
}

it.each([
  ['a handler', inboxHandler({ messageType: 'refund' }, failsOnce(credit))],
  ['a consumer', sqsConsumer({}, failsOnce(credit))],
])('lets shared code take the tools of %s, so that a retry writes once', async (_, handler) => {
  expect(await creditsAfterRetry(handler)).toEqual([1, 1]);
});

it('runs a separate call on the test database too', async () => {
  expect(await creditsAfterRetry(inboxHandler({ messageType: 'refund' }, failsOnce(creditAlone)))).toEqual([
    2, 2,
  ]);
});

it("runs a call inside one that has the box's context on the test database", async () => {
  await withTransaction(() => withTransaction(credit, { nested: 'separate' }), { context: box.context() });
  expect(await box.added()).toHaveLength(1);
});

it("does not take a duplicate that a consumer adds for a duplicate of the consumer's message", async () => {
  const job = { source: 'me', id: '1', messageType: 'job', payload: 1 };
  const consumer = sqsConsumer({}, async (_, { inbox }) => void (await inbox.add([job, job])));
  expect(await box.deliver(consumer, 'refund', {})).toMatchObject({ outcome: 'processed' });
});
