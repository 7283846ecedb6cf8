/** A tenant keeps its turn if its message is claimed, and then given back without a start. */
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Throttled } from '../../../../../shared/index.ts';
import { inboxBatchHandlerFor } from '../../../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../../../shared/lambda/functions/inbox-handler.ts';
import { closeConnections } from '../../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../../shared/lambda/settings/environment.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../../support/engine/lambda.ts';
import { secondsFromNow } from '../../../../support/engine/values.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(closeConnections);

const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const options = { settings, messageType: 'order.placed', parallelism: 1 };
const TENANTS = 10;

describe.each([
  ['without keys', false],
  ['with keys', true],
])('every tenant starts in the first round, %s', (_, keyed) => {
  /** Two messages for each tenant. */
  const receive = () =>
    db.inbox.ingest(
      Array.from({ length: 2 * TENANTS }, (_, n) =>
        inboxRow({ tenant: `t${n % TENANTS}`, partitionKey: keyed ? `k${n}` : null }),
      ),
    );

  test("although the type's hold ends each invocation in the middle of a claim", async () => {
    await receive();
    const starts: string[] = [];
    const handler = inboxHandlerFor(lambdaEngine)(options, ({ tenant }) => {
      if (starts.push(tenant) % 2 === 0) throw new Throttled(600);
    });
    for (let n = 0; n < TENANTS / 2; n++) {
      await handler({});
      await db.update('inboxLanes', { throttled_until_utc: secondsFromNow(-1) });
    }
    expect(new Set(starts).size).toBe(TENANTS);
  });

  test('although a batch handler gives back most of a claim of retries', async () => {
    await receive();
    await db.update('inbox', { last_error: 'failed before', retry_count: 1 });
    const starts: string[] = [];
    const handler = inboxBatchHandlerFor(lambdaEngine)({ ...options, batchSize: 5 }, (messages) => {
      starts.push(...messages.map(({ tenant }) => tenant));
    });
    await handler({});
    expect(new Set(starts.slice(0, TENANTS)).size).toBe(TENANTS);
  });
});
