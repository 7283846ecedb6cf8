import { afterAll, expect, inject, test } from 'vitest';
import { inboxHandler, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
afterAll(() => box.close());

test("a tenant's job does not wait for another tenant's backlog", async () => {
  for (const tenant of [...Array(20).fill('busy'), 'calm']) {
    const job = { messageType: 'report.requested', partitionKey: tenant, payload: { tenant } };
    await withTransaction(({ inbox }) => inbox.add(job), { context: box.context() });
  }

  const started: string[] = [];
  const calmStarted = Promise.withResolvers<void>();
  const handler = inboxHandler<{ tenant: string }>(
    { messageType: 'report.requested' },
    async ({ payload }) => {
      started.push(payload.tenant);
      if (payload.tenant === 'calm') calmStarted.resolve();
      // Without the key, the busy tenant's jobs would fill every slot and wait here for ever.
      await calmStarted.promise;
    },
  );
  await box.runUntilIdle({ handlers: [handler] });
  expect(started).toHaveLength(21);
  expect(started.slice(0, 2).toSorted()).toEqual(['busy', 'calm']);
});
