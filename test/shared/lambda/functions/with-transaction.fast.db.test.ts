import { afterAll, beforeEach, expect, it, vi } from 'vitest';
import { ConfigurationError, TransactionError } from '../../../../shared/core/errors.ts';
import { withTransactionFor } from '../../../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { LONG_MS } from '../../../support/patience.ts';
import { until } from '../../../support/until.ts';

const withTransaction = withTransactionFor(lambdaEngine);
const db = await engine.createDatabase();
const wake = vi.fn(async () => undefined);
const options = { settings: readSettings({ RELAYBOX_DATABASE_URL: db.url }), wake };
const message = { destination: 'orders', messageType: 'order.placed', payload: { orderId: '1' } };

beforeEach(async () => {
  await db.clear('effects', 'outbox');
  wake.mockClear();
});
afterAll(async () => {
  await closeConnections();
  await db.drop();
});

it('commits the writes and the messages, then wakes, then resolves to the result', async () => {
  const result = await withTransaction(async ({ tx, outbox }) => {
    await db.effects.write(tx, 'a');
    const added = await outbox.add(message);
    expect(wake).not.toHaveBeenCalled();
    return added;
  }, options);
  expect(wake).toHaveBeenCalledTimes(1);
  expect(result).toMatchObject({ added: true });
  expect([await db.effects.all(), await db.count('outbox')]).toEqual([['a'], 1]);
});

it('says to leave out tx where a box is bound to it', async () => {
  const call = withTransaction(async ({ tx, outbox, inbox }) => {
    for (const call of [outbox.add, outbox.cancel, inbox.add])
      await expect(call(tx, message)).rejects.toMatchObject({
        code: 'RELAYBOX_MESSAGE_REFUSED',
        field: 'tx',
        stack: expect.stringMatching(/^MessageRefused: Call \w+box\.\w+\(\w+\) without tx\./),
      });
  }, options);
  await expect(call).rejects.toMatchObject({ name: 'TransactionError', cause: { field: 'tx' } });
});

it('rolls back only the call that throws, and rejects with its error', async () => {
  const error = new Error('no stock');
  const place = (id: string) =>
    withTransaction(async ({ tx, outbox }) => {
      await db.effects.write(tx, id);
      await outbox.add(message);
      if (id === 'b') throw error;
    }, options);
  expect(await Promise.allSettled([place('a'), place('b')])).toEqual([
    { status: 'fulfilled', value: undefined },
    { status: 'rejected', reason: error },
  ]);
  expect([await db.effects.all(), await db.count('outbox')]).toEqual([['a'], 1]);
  expect(wake).toHaveBeenCalledTimes(1);
});

it('commits nothing if a statement was not awaited', async () => {
  const done = withTransaction(async ({ tx, outbox }) => {
    await db.effects.write(tx, 'a');
    void outbox.add(message).catch(() => undefined);
  }, options);
  await expect(done).rejects.toThrow(TransactionError);
  expect(await db.effects.all()).toEqual([]);
});

it('refuses its tools after it has ended', async () => {
  const { outbox } = await withTransaction((tools) => tools, options);
  await expect(outbox.add(message)).rejects.toThrow(TransactionError);
});

it("rolls back at the invocation's end, although the work is still running", async () => {
  await withTransaction(({ tx }) => db.effects.write(tx, 'warm'), options);
  const skip = stopClock();
  const done = withTransaction(
    async ({ tx }) => {
      await db.effects.write(tx, 'late');
      skip(LONG_MS);
      await until(
        () => db.openTransactions(),
        (count) => count === 0,
      );
    },
    { ...options, context: { getRemainingTimeInMillis: () => LONG_MS } },
  );
  await expect(done).rejects.toThrow(TransactionError);
  expect(await db.effects.all()).toEqual(['warm']);
});

it('shares one pool between calls with separate options', async () => {
  const connect = vi.spyOn(lambdaEngine, 'connect');
  for (const id of ['a', 'b'])
    await withTransaction(({ tx }) => db.effects.write(tx, id), { ...options, poolSize: 7 });
  expect(connect).toHaveBeenCalledTimes(1);
});

it.each([
  ['work that is no function', options, () => undefined],
  ['a misspelt option', () => undefined, { ...options, serialiseKeys: true }],
  ['a context that is no object', () => undefined, { ...options, context: 5 }],
])('rejects %s', async (_, work, given) => {
  await expect(withTransaction(work as never, given as never)).rejects.toThrow(ConfigurationError);
});
