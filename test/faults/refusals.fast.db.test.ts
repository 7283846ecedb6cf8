/** A refusal may meet work that has succeeded. So it compensates nothing, and a plain requeue undoes it. */
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { asPool } from '../../shared/engines/postgres/driver/tx/pool.ts';
import { messageId, Rejected, textPayload } from '../../shared/index.ts';
import { inboxBatchHandlerFor } from '../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import { withTransactionFor } from '../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { stopClock } from '../support/clock.ts';
import { engine } from '../support/engine/engine.ts';
import { lambdaEngine } from '../support/engine/lambda.ts';
import { operatingOn } from '../support/engine/operations.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { sendUnseen } from '../support/unseen-ending.ts';

const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const withTransaction = withTransactionFor(lambdaEngine);
const { ask } = operatingOn(db);
beforeEach(() => {
  stopClock();
  return db.clear();
});
afterAll(() => closeConnections().then(() => db.drop()));

const ignore = () => undefined;
const message = { destination: 'orders', messageType: 'order.shipped', payload: {} };
const invalid = { ...message, payload: Number.NaN };
const caught = async (call) => await call();
const onFailed = ({ id }, { tx }) => db.effects.write(tx, `refund ${id}`);
const type = { messageType: 'order.placed', settings, onFailed, maxRetries: 0, parallelism: 1 };

const refusals = {
  'a returned summary': () => ({ success: false, shipped: 9 }),
  'a returned error': () => [new Error('The chat is down')],
  'a returned status': () => ({ statusCode: 503 }),
  'returned work that has not run': () => () => undefined,
  'a refused add': ({ outbox }) => outbox.add(invalid),
  'a refused add that is caught': ({ outbox }) => outbox.add(invalid).catch(ignore),
  'a refused add that becomes another error': ({ outbox }) =>
    outbox.add(invalid).catch(() => Promise.reject(new Error('wrapped'))),
  'a refused job': ({ inbox }) =>
    inbox.add({ messageType: 'mail.due', jobKey: 'mail/undefined', payload: {} }),
  'an id of another type': ({ outbox }) =>
    outbox.add(['a', 'b'].map((messageType) => ({ ...message, messageType, id: messageId('order', 1) }))),
  'a refused cancel': ({ outbox }) => outbox.cancel('no UUID').catch(ignore),
  'a refused messageId()': () => caught(() => messageId('label', undefined)).catch(ignore),
  'a refused textPayload()': () => caught(() => textPayload('')).catch(ignore),
  'a nested call': () => withTransaction(ignore, { settings }),
  'a nested call that is caught': () => withTransaction(ignore, { settings }).catch(ignore),
  "a separate call's refused result": () =>
    withTransaction(() => [Promise.resolve()], { settings, nested: 'separate' }),
  'a COMMIT of its own': ({ tx }) => tx.query('COMMIT', []).catch(ignore),
  ...(engine.name === 'postgres' && {
    async 'locks in two nested transactions at once'({ tx }) {
      const clients = [await asPool(tx).connect(), await asPool(tx).connect()];
      for (const client of clients) {
        await client.query('BEGIN');
        await client.query('SELECT pg_advisory_xact_lock(1)');
      }
    },
  }),
};

/** Waits as an ORM does, before its statement reaches `tx`. */
async function late(use) {
  for (let step = 0; step < 50; step++) await undefined;
  return use();
}

const unawaited = {
  'a write that is still running': ({ tx }) => db.effects.write(tx, 'audit'),
  'a late write': ({ tx }) => late(() => db.effects.write(tx, 'audit')),
  'a late add': ({ outbox }) => late(() => outbox.add(message)),
  ...(engine.name === 'postgres' && {
    'a late read that fails': ({ tx }) => late(() => tx.query('SELECT 1 / 0')),
  }),
};

/** Each makes a handler that ships its orders, and then runs `after` if the order `bad` is among them. */
const forms = {
  inboxHandler: (after, options = {}) =>
    inboxHandlerFor(lambdaEngine)({ ...type, ...options }, (one, tools) => ship([one], tools, after)),
  inboxBatchHandler: (after, options = {}) =>
    inboxBatchHandlerFor(lambdaEngine)({ ...type, ...options }, (all, tools) => ship(all, tools, after)),
};

async function ship(orders, tools, after) {
  for (const { id } of orders) await db.effects.write(tools.tx, `ship ${id}`);
  return orders.some(({ id }) => id === 'bad') ? after(tools) : undefined;
}

const receive = (...ids: string[]) =>
  db.inbox.ingest(ids.map((id) => inboxRow({ externalMessageId: id, partitionKey: id })));
const effects = async () => (await db.effects.all()).toSorted();
const failedIds = async () => (await db.rows('inbox', { state: 3 })).map((row) => row.external_message_id);

async function requeueFailed(): Promise<void> {
  await ask({ command: 'requeue', ids: (await db.rows('inbox', { state: 3 })).map(({ id }) => id) });
}

describe.each(Object.entries(forms))('in an %s with onFailed', (_, handlerWith) => {
  test.each(Object.entries(refusals))(
    '%s runs no hook, and a plain requeue undoes it',
    async (_, refusal) => {
      await receive('good', 'bad');
      await handlerWith(refusal)({});
      await handlerWith(refusal)({});
      expect([await failedIds(), await effects()]).toEqual([['bad'], ['ship good']]);
      expect(JSON.stringify(await ask({ command: 'doctor' }))).not.toContain('onFailed');

      await requeueFailed();
      await handlerWith(ignore)({});
      expect([await failedIds(), await effects()]).toEqual([[], ['ship bad', 'ship good']]);
    },
  );

  test.each(Object.entries(unawaited))('%s is retried, and runs no hook at the end', async (_, forget) => {
    const mistake = vi.fn((tools) => void forget(tools).catch(ignore));
    await receive('bad');
    await handlerWith(mistake, { maxRetries: 1, retry: { firstSeconds: 0 } })({});
    expect([mistake.mock.calls.length, await failedIds(), await effects()]).toEqual([2, ['bad'], []]);

    await requeueFailed();
    await handlerWith(ignore)({});
    expect([await failedIds(), await effects()]).toEqual([[], ['ship bad']]);
  });

  test('work that the handler has committed itself is not compensated', async () => {
    await receive('bad');
    await handlerWith(({ tx }) => sendUnseen(db, tx, { postgres: 'COMMIT', sqlserver: 'COMMIT' }))({});
    expect([await failedIds(), await effects()]).toEqual([['bad'], ['ship bad']]);
  });

  test.each([
    ['a Rejected', () => Promise.reject(new Rejected('No stock'))],
    ['a last attempt', () => Promise.reject(new Error('The warehouse is down'))],
    [
      'a Rejected after a caught refusal',
      ({ outbox }) => outbox.add(invalid).catch(() => Promise.reject(new Rejected('No total'))),
    ],
  ])('%s runs the hook', async (_, failure) => {
    await receive('good', 'bad');
    await handlerWith(failure)({});
    expect([await failedIds(), await effects()]).toEqual([['bad'], ['refund bad', 'ship good']]);
  });
});

test('a refusal and a rejection that end together each keep their own ending', async () => {
  await receive('refused', 'rejected');
  const handler = inboxHandlerFor(lambdaEngine)({ ...type, parallelism: 2 }, ({ id }) => {
    if (id === 'rejected') throw new Rejected('No stock');
    return { ok: false };
  });
  await handler({});
  expect([(await failedIds()).toSorted(), await effects()]).toEqual([
    ['refused', 'rejected'],
    ['refund rejected'],
  ]);
});

test('a refusal inside the hook undoes the hook, so a plain requeue runs the handler again', async () => {
  await receive('bad');
  const refusedHook = (...args) => onFailed(...args).then(() => ({ ok: false }));
  await forms.inboxHandler(() => Promise.reject(new Rejected('No stock')), { onFailed: refusedHook })({});
  expect([await failedIds(), await effects()]).toEqual([['bad'], []]);
  await requeueFailed();
  await forms.inboxHandler(ignore)({});
  expect([await failedIds(), await effects()]).toEqual([[], ['ship bad']]);
});
