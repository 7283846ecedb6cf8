/** Runs the reference's examples of the main calls. */
import { runInThisContext } from 'node:vm';
import { afterAll, beforeEach, expect, inject, test, vi } from 'vitest';
import { inboxHandler, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { examplesOf } from './reference.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
beforeEach(() => box.reset());
afterAll(() => box.close());

const transaction: typeof withTransaction = (work) => withTransaction(work, { context: box.context() });
const job = { messageType: 'reminder.due', jobKey: 'invoice-1' };

/** Returns what the example has logged, and the value of `expression` after it. */
async function run(call: string, expression = 'undefined'): Promise<{ logged: unknown[]; value: unknown }> {
  const log = vi.fn();
  const [code] = examplesOf('relaybox.postgres.lambda', call);
  const example = runInThisContext(
    `async (withTransaction, console, invoiceId, customerId, orderId) => { ${code}; return ${expression}; }`,
  );
  const value = await example(transaction, { log }, job.jobKey, 'acme', 'order-1');
  return { logged: log.mock.calls, value };
}

async function tenantsRemindedLater(): Promise<unknown[]> {
  const tenants: unknown[] = [];
  const handler = inboxHandler({ messageType: job.messageType }, ({ tenant }) => void tenants.push(tenant));
  await box.advance('2h');
  await box.runUntilIdle({ handlers: [handler] });
  return tenants;
}

test("a tenant's delayed job waits, runs, and is then unknown to cancel", async () => {
  await run('inbox.add');
  expect((await run('inbox.get')).logged).toEqual([['The reminder is due at', expect.any(Date)]]);
  expect(await tenantsRemindedLater()).toEqual(['acme']);
  expect(await transaction(({ inbox }) => inbox.cancel(job))).toBe('unknown');
});

test("a tenant's delayed job is cancelled without its tenant", async () => {
  await run('inbox.add');
  expect((await run('inbox.cancel')).logged).toEqual([]);
  expect(await tenantsRemindedLater()).toEqual([]);
});

test('a delayed message is cancelled by the id that add returned', async () => {
  expect((await run('outbox.cancel', 'result')).value).toBe('cancelled');
});
