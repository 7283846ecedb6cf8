import { afterAll, beforeEach, expect, it } from 'vitest';
import { troublesOf } from '../../../../shared/operations/wording/diagnosis.ts';
import { cli } from '../../../support/cli.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
const { ask } = operatingOn(db);

/** A shipment waits behind the order of its key. */
beforeEach(async () => {
  await db.clear();
  await db.insert('inboxLanes', { message_type: 'shipped', last_claim_at_utc: secondsFromNow(0) });
  await db.inbox.ingest([
    inboxRow({ partitionKey: 'k' }),
    inboxRow({ partitionKey: 'k', messageType: 'shipped' }),
  ]);
  // It stays young, however slow the machine is.
  await db.update('inbox', { created_at_utc: secondsFromNow(3_600) });
});

const addFlowingShipment = () =>
  db.insert('inbox', { message_type: 'shipped', created_at_utc: secondsFromNow(3_600) });

async function failOrder(retryInSeconds?: number): Promise<void> {
  const [message] = (await db.inbox.claim(claimRequest())).messages;
  await db.inbox.markFailed([{ message, reason: 'no stock', retryInSeconds }], { onFailedKey: 'block' });
}

async function heldUpTypes(): Promise<unknown[]> {
  const { lanes } = await ask({ command: 'status' });
  return lanes
    .filter((status) => troublesOf(status).includes('held up'))
    .map(({ lane }) => lane.box === 'inbox' && lane.messageType);
}

it('a type is held up if all its messages are parked behind another type', async () => {
  expect(await heldUpTypes()).toEqual(['shipped']);
});

it.each([
  ['is Failed', () => failOrder()],
  ['waits for a retry', () => failOrder(3_600)],
  ['has not run for minutes', () => db.update('inbox', { created_at_utc: secondsFromNow(-120) })],
])("a type whose other messages flow is held up by another type's message that %s", async (_, stall) => {
  await stall();
  await addFlowingShipment();
  expect(await heldUpTypes()).toEqual(['shipped']);
  expect((await cli(['status', '--url', db.url])).stdout).toMatch(/shipped +held up .* of another type/);
});

it('a busy type is not held up by a message that is just taking its turn', async () => {
  await addFlowingShipment();
  expect(await heldUpTypes()).toEqual([]);
});

it('a type is not held up by its own Failed message, and the doctor names only that cause', async () => {
  await db.inbox.ingest([inboxRow({ partitionKey: 'k' })]);
  await failOrder();
  expect(await heldUpTypes()).toEqual(['shipped']);
  expect(JSON.stringify(await ask({ command: 'doctor' }))).not.toContain('shipped');
});
