import { afterAll, beforeEach, expect, it } from 'vitest';
import type { NewInboxRow } from '../../../../shared/inbox/store/store.ts';
import { jobSource } from '../../../../shared/message/job-key.ts';
import type { Operations } from '../../../../shared/operations/port/port.ts';
import { status } from '../../../../shared/operations/reading/status.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../support/patience.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const { ask, row } = operatingOn(db);
const HOURS = 3 * 3_600;

const add = (count: number, fields: Partial<NewInboxRow> = {}) =>
  db.inbox.ingest(Array.from({ length: count }, () => inboxRow({ partitionKey: 'k', ...fields })));
const makeOld = () => db.update('inbox', { created_at_utc: secondsFromNow(-HOURS) });

async function runHead() {
  const [message] = (await db.inbox.claim(claimRequest({ limit: 1, leaseMs: LONG_MS }))).messages;
  return message ?? expect.fail('Nothing is due');
}

async function lateLanes(store: Operations = db.operations): Promise<unknown[]> {
  const { lanes } = await status(store);
  return lanes.filter(({ oldestDueSeconds }) => (oldestDueSeconds ?? 0) >= HOURS).map(({ lane }) => lane);
}

it('a key that is hours behind its running head is late, in each type that waits', async () => {
  await add(2);
  await add(1, { messageType: 'order.paid' });
  await runHead();
  await makeOld();
  expect(await lateLanes()).toHaveLength(2);
  const { checks } = await ask({ command: 'health' });
  expect(checks.find(({ name }) => name === 'flow')?.detail).toContain('order.placed 3 h');
  expect((await ask({ command: 'doctor' })).findings).toContainEqual(
    expect.objectContaining({
      what: 'order.placed has a busy key, whose next message has been waiting for 3 h.',
      action: expect.objectContaining({ state: 'parked' }),
    }),
  );
});

it('other keys that fill the sample of parked rows do not hide it', async () => {
  await add(4, { partitionKey: 'a', messageType: 'order.paid' });
  await add(2, { partitionKey: 'z' });
  await runHead();
  await makeOld();
  const sampling: Operations = {
    ...db.operations,
    figures: (box, lanes) => db.operations.figures(box, lanes, 1),
  };
  expect(await lateLanes(sampling)).toContainEqual(expect.objectContaining({ messageType: 'order.placed' }));
});

it('a key is not late for the time that its head has waited for a retry', async () => {
  await add(2);
  const failure = { message: await runHead(), reason: 'down', retryInSeconds: 0, refund: false };
  await db.inbox.markFailed([failure], { onFailedKey: 'block' });
  await runHead();
  await makeOld();
  expect(await lateLanes()).toEqual([]);
});

it.each([
  ['a long job alone', 1, {}],
  ['a job behind the long run of its jobKey', 2, { source: jobSource('order.placed') }],
])('%s is not late', async (_, count, fields) => {
  await add(count, fields);
  await runHead();
  await makeOld();
  expect(await lateLanes()).toEqual([]);
});

it('a key of the outbox is late while a relay has leased its bucket', async () => {
  await row({ partition_key: 'k', created_at_utc: secondsFromNow(-HOURS) });
  await db.outbox.lease({ destination: 'orders', limit: 1, leaseMs: LONG_MS });
  expect((await status(db.operations)).lanes).toMatchObject([{ leasedBuckets: 1 }]);
  expect(await lateLanes()).toHaveLength(1);
});
