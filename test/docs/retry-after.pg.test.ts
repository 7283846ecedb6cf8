import { afterAll, beforeEach, expect, inject, test, vi } from 'vitest';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';
import { NOW, RETRY_AFTER } from '../support/retry-after.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
afterAll(() => box.close());
beforeEach(async () => {
  await box.reset();
  vi.setSystemTime(NOW);
  return () => {
    vi.useRealTimers();
    vi.unstubAllGlobals();
  };
});

test.each(RETRY_AFTER)(
  "the guide's handler holds its type uncharged for Retry-After: %j",
  async (header, seconds) => {
    const { handler } = await import(`${extract('handle-failures')}/charge.ts`);
    const headers = header === null ? {} : { 'Retry-After': header };
    vi.stubGlobal('fetch', async () => new Response(null, { status: 429, headers }));
    await box.deliver(handler, 'order.placed', {});
    expect(await box.query('SELECT retry_count, last_error FROM inbox_messages')).toEqual([
      { retry_count: 0, last_error: `the handler asked to wait for ${seconds} s` },
    ]);
    expect(await box.query('SELECT 1 FROM inbox_lanes WHERE throttled_until_utc IS NOT NULL')).toHaveLength(
      1,
    );
  },
);
