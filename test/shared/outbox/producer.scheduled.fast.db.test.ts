import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { silent } from '../../../shared/core/telemetry.ts';
import { type NewMessage, newId, type Publisher } from '../../../shared/index.ts';
import { withTransactionFor } from '../../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import type { Outbox } from '../../../shared/outbox/producer.ts';
import { runRelay } from '../../../shared/outbox/relay.ts';
import { relayDefaults } from '../../../shared/outbox/relay-options.ts';
import { engine } from '../../support/engine/engine.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { until } from '../../support/until.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => closeConnections().then(() => db.drop()));

const reminder = (fields: Partial<NewMessage> = {}): NewMessage => ({
  destination: 'mail',
  messageType: 'reminder.due',
  payload: 1,
  ...fields,
});
const inMs = (ms: number) => new Date(Date.now() + ms);

async function begin() {
  const transaction = await db.begin();
  onTestFinished(() => transaction.rollback());
  return transaction;
}

/** Runs the relay until nothing is due, and returns the ids that it published. */
async function relay(afterSuccess: 'keep' | 'archive' = 'keep'): Promise<string[]> {
  const sent: string[] = [];
  const publisher: Publisher<string> = {
    limits: { entries: 10, callBytes: 1_000_000, ordered: true },
    prepare: ({ id }) => ({ entry: id, bytes: 1 }),
    async send(ids) {
      sent.push(...ids);
      return ids.map(() => ({ kind: 'published' }));
    },
    classify: (error) => ({ kind: 'failed', reason: String(error) }),
  };
  await runRelay({
    store: db.outbox,
    destinations: new Map([['mail', publisher]]),
    deadline: Deadline.in(60_000),
    signal: new AbortController().signal,
    telemetry: silent,
    options: { ...relayDefaults, afterSuccess },
  });
  return sent;
}

it('stores sendAt as given, even if the clock of the process is wrong', async () => {
  const sendAt = inMs(1_800_000);
  vi.useFakeTimers({ toFake: ['Date'], now: inMs(3_600_000) });
  onTestFinished(() => void vi.useRealTimers());
  await db.add([reminder({ sendAt })]);
  await db.add([reminder({ sendAt }), reminder()]);
  const due = (await db.rows('outbox')).map((row) => row.next_attempt_at_utc);
  expect(due).toEqual([sendAt.toJSON(), sendAt.toJSON(), null]);
});

it('publishes a message whose sendAt has passed at once', async () => {
  const one = await db.add([reminder({ sendAt: new Date(-8e15) })]);
  const many = await db.add([reminder({ sendAt: inMs(-1_000) }), reminder({ sendAt: new Date(0) })]);
  expect((await relay()).sort()).toEqual([...one, ...many].sort());
});

it.each<object>([
  { sendAt: '2030-01-01' },
  { sendAt: new Date(Number.NaN) },
  { sendAt: new Date(8e15) },
  { sendAt: new Date(0), delaySeconds: 1 },
  { sendAt: new Date(0), partitionKey: 'k' },
])('refuses %j', async (fields) => {
  await expect(db.add([reminder(fields)])).rejects.toMatchObject({ name: 'MessageRefused', field: 'sendAt' });
});

/** Cancels one of two messages, and keeps the transaction open until both are due. A slow machine gets a longer delay. */
async function cancelAcrossDueTime() {
  for (let delayMs = 300; delayMs < 10_000; delayMs *= 3) {
    const [transaction, sendAt] = [await begin(), inMs(delayMs)];
    const [id = '', neighbour] = await db.add([reminder({ sendAt }), reminder({ sendAt })]);
    if ((await db.producer.cancel(transaction.tx, id)) === 'cancelled') {
      await sleep(delayMs + 50);
      return { id, neighbour, transaction };
    }
    await transaction.rollback();
    await db.clear();
  }
  throw new Error('No message could be cancelled');
}

it.each(['commit', 'rollback'] as const)(
  'a relay passes over a message that falls due while its cancel is open, until the %s',
  async (ending) => {
    const { id, neighbour, transaction } = await cancelAcrossDueTime();
    expect(await relay()).toEqual([neighbour]);
    await transaction[ending]();
    expect(await relay()).toEqual(ending === 'commit' ? [] : [id]);
  },
);

it.each(['keep', 'archive'] as const)(
  'a cancel that is too late holds up no relay (%s)',
  async (afterSuccess) => {
    const [[id = ''], { tx }] = [await db.add([reminder({ delaySeconds: 0.001 })]), await begin()];
    await sleep(10);
    expect(await db.producer.cancel(tx, id)).toBe('too-late');
    expect(await relay(afterSuccess)).toEqual([id]);
    expect(await db.producer.cancel(tx, id)).toBe('too-late');
  },
);

it('the bound outbox reschedules a reminder', async () => {
  const [id, sendAt, wake] = [newId(), inMs(7_200_000), vi.fn(async () => {})];
  await db.add([reminder({ id, sendAt: inMs(3_600_000) })]);
  await withTransactionFor(lambdaEngine)(
    async ({ outbox }) => {
      expect(await outbox.cancel(newId())).toBe('unknown');
      expect(await outbox.cancel(id.toUpperCase())).toBe('cancelled');
      expect(await outbox.add(reminder({ id, sendAt }))).toEqual({ id, added: true });
    },
    { settings: readSettings({ RELAYBOX_DATABASE_URL: db.url }), wake },
  );
  expect(await db.rows('outbox')).toMatchObject([{ id, next_attempt_at_utc: sendAt.toJSON() }]);
  expect(wake).toHaveBeenCalledOnce();
});

it.each([
  ['a scheduled message', 'cancelled'],
  ['an id that is new', 'unknown'],
])('of two reschedules of %s, the last one wins', async (_, found) => {
  const id = newId();
  const version = (payload: number) => reminder({ id, payload, delaySeconds: 3_600 });
  if (found === 'cancelled') await db.add([version(1)]);
  const [first, second] = [await begin(), await begin()];
  const cancel = ({ tx }) => (db.producer as Outbox<unknown>).cancel(tx, id);
  expect(await cancel(first)).toBe(found);
  await first.add([version(2)]);

  const cancelling = cancel(second);
  await until(db.waiting, (count) => count === 1);
  await first.commit();
  expect(await cancelling).toBe('cancelled');
  await second.add([version(3)]);
  await second.commit();

  expect(await db.rows('outbox')).toMatchObject([{ id, payload: '3' }]);
  expect(await db.count('keys')).toBe(0);
});
