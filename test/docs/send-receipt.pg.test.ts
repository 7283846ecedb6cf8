/** The manual's email that is sent at most once. */
import { afterAll, afterEach, beforeEach, expect, inject, test, vi } from 'vitest';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: 'CREATE TABLE sent_receipts (order_id text)',
});
beforeEach(() => box.reset());
afterEach(() => vi.unstubAllGlobals());
afterAll(() => box.close());

async function breakConnection(): Promise<Response> {
  await box.query(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
    WHERE datname = current_database() AND state = 'idle in transaction'`);
  return new Response();
}

test.each([
  ['succeeds', async () => new Response(), 'processed', 1],
  ['gets no answer', () => Promise.reject(new TypeError('fetch failed')), 'failed', 1],
  ['gets an error', async () => new Response(null, { status: 500 }), 'failed', 1],
  ['outlives the connection to the database', breakConnection, 'failed', 1],
  ['is throttled', async () => new Response(null, { status: 429 }), 'processed', 2],
])('a receipt whose first call %s is never sent twice', async (_, first, outcome, calls) => {
  const { handler } = await import(`${extract('handle-once')}/functions/send-receipt.ts`);
  const fetch = vi.fn(async () => new Response()).mockImplementationOnce(first);
  vi.stubGlobal('fetch', fetch);
  await box.deliver(handler, 'receipt.due', { orderId: 'A1' });
  await box.advance('1d');
  await box.runUntilIdle({ handlers: [handler] });
  expect(await box.received()).toMatchObject([{ outcome }]);
  expect(fetch).toHaveBeenCalledTimes(calls);
});
