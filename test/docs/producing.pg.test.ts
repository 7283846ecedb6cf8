/** What the manual says about ids, about delays and about the rights of `relaybox_add`. */
import { readFileSync } from 'node:fs';
import pg from 'pg';
import { afterAll, beforeEach, expect, inject, onTestFinished, test, vi } from 'vitest';
import { newId, type OutgoingMessage, type Publisher } from '../../shared/index.ts';
import { createRelay, inboxHandler, withTransaction } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract } from '../support/guides.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  tables: { schema: 'relaybox' },
  migrations: 'CREATE TABLE carts (id text, reminder_id uuid); CREATE TABLE orders (id text)',
});
beforeEach(() => box.reset());
afterAll(() => box.close());

const add = (id: string) =>
  withTransaction(
    ({ outbox }) => outbox.add({ id, destination: 'emails', messageType: 'due', payload: {} }),
    {
      context: box.context(),
    },
  );
const cancel = (id: string) => withTransaction(({ outbox }) => outbox.cancel(id), { context: box.context() });

const transaction: typeof withTransaction = (work) => withTransaction(work, { context: box.context() });

test("the page's HTTP producer takes an order as text or base64, and answers 400 to anything else", async () => {
  const { handler } = await import(`${extract('../producing')}/functions/order-api.ts`);
  const post = async (body?: string, isBase64Encoded = false) =>
    (await handler({ body, isBase64Encoded }, box.context())).statusCode;
  expect([await post(), await post('{'), await post('{}')]).toEqual([400, 400, 400]);
  expect([await post('{"orderId":"A"}'), await post(btoa('{"orderId":"B"}'), true)]).toEqual([201, 201]);
  expect(await box.added()).toMatchObject([{ payload: { orderId: 'A' } }, { payload: { orderId: 'B' } }]);
});

test("the page's order is announced once, however often it is added", async () => {
  const { announce } = await import(`${extract('../producing')}/announce.ts`);
  const add = (orderId: string) => transaction((tools) => announce(tools, orderId));
  expect([await add('A'), await add('A'), await add('B')]).toMatchObject([
    { added: true },
    { added: false },
    { added: true },
  ]);
});

test("the page's survey is sent after a day, unless it is withdrawn", async () => {
  const { askTomorrow, withdraw } = await import(`${extract('../producing')}/survey.ts`);
  const asked: unknown[] = [];
  const handlers = [inboxHandler({ messageType: 'survey.due' }, ({ payload }) => void asked.push(payload))];
  const kept = await transaction((tools) => askTomorrow(tools, 'kept'));
  const withdrawn = await transaction((tools) => askTomorrow(tools, 'withdrawn'));
  await box.runUntilIdle({ handlers });
  expect(asked).toEqual([]);
  expect(await transaction((tools) => withdraw(tools, withdrawn.id))).toBe('cancelled');
  await box.advance('1d');
  await box.runUntilIdle({ handlers });
  expect(asked).toEqual([{ orderId: 'kept' }]);
  expect(await transaction((tools) => withdraw(tools, kept.id))).toBe('too-late');
});

const publisher: Publisher<OutgoingMessage> = {
  limits: { entries: 1, callBytes: 1_000, ordered: true },
  prepare: (entry) => ({ entry, bytes: 0 }),
  send: async (entries) => entries.map(() => ({ kind: 'published' })),
  classify: () => ({ kind: 'failed', reason: 'It cannot fail' }),
};

test.each([
  ['keep', 'too-late', false],
  ['archive', 'too-late', true],
  ['delete', 'unknown', true],
] as const)('with %s, a published id is %s, and added again: %s', async (afterSuccess, result, added) => {
  const id = newId();
  await add(id);
  vi.stubEnv('RELAYBOX_DATABASE_URL', box.url);
  vi.stubEnv('RELAYBOX_SCHEMA', 'relaybox');
  onTestFinished(() => void vi.unstubAllEnvs());
  const relay = createRelay({ destinations: new Map([['emails', publisher]]), relay: { afterSuccess } });
  await relay({}, box.context());
  expect([await cancel(id), await add(id)]).toEqual([result, { id, added }]);
});

test('an id that has left the outbox is added again, and the inbox drops it', async () => {
  const [id, handle] = [newId(), vi.fn()];
  const handlers = [inboxHandler({ messageType: 'due' }, handle)];
  await add(id);
  await box.runUntilIdle({ handlers });
  await box.query('DELETE FROM relaybox.outbox_messages');
  expect(await add(id)).toEqual({ id, added: true });
  await box.runUntilIdle({ handlers });
  expect(handle).toHaveBeenCalledOnce();
});

/** Sets or postpones a cart's reminder. As the manual says, it adds another only after `cancelled`. */
const remind = (cartId: string) =>
  withTransaction(
    async ({ tx, outbox }) => {
      const { rows } = await tx.query('SELECT reminder_id FROM carts WHERE id = $1 FOR UPDATE', [cartId]);
      const earlier = rows[0].reminder_id;
      if (earlier && (await outbox.cancel(earlier)) !== 'cancelled') return { scheduled: false };
      const reminder = { destination: 'emails', messageType: 'cart.reminder', payload: { cartId } };
      const { id } = await outbox.add({ ...reminder, delaySeconds: 86_400 });
      await tx.query('UPDATE carts SET reminder_id = $1 WHERE id = $2', [id, cartId]);
      return { scheduled: true };
    },
    { context: box.context() },
  );

test.each(['waits', 'is due', 'was sent', 'was deleted'])(
  'a cart gets one reminder, if it is postponed when the first %s',
  async (state) => {
    const handle = vi.fn();
    const deliver = () =>
      box.runUntilIdle({ handlers: [inboxHandler({ messageType: 'cart.reminder' }, handle)] });
    const cartId = newId();
    await box.query('INSERT INTO carts VALUES ($1)', [cartId]);
    await Promise.all([1, 2].map(() => remind(cartId)));
    await box.advance(state === 'waits' ? '23h' : '1d');
    if (state.startsWith('was')) await deliver();
    if (state === 'was deleted') await box.query('DELETE FROM relaybox.outbox_messages');

    expect(await remind(cartId)).toEqual({ scheduled: state === 'waits' });

    await box.advance('2h');
    await deliver();
    expect(handle).toHaveBeenCalledTimes(state === 'waits' ? 0 : 1);
    await box.advance('1d');
    await deliver();
    expect(handle).toHaveBeenCalledOnce();
  },
);

test('relaybox_add needs both grants of the page', async () => {
  const role = `adder_${newId().replaceAll('-', '')}`;
  const page = readFileSync('docs/guides/add-from-sql.md', 'utf8').replaceAll('your_login', role);
  const [usage = '', execute = ''] = page.match(/^GRANT .*/gm) ?? [];
  const client = new pg.Client(box.url);
  await client.connect();
  onTestFinished(() => client.end());
  const addWith = (grants: string) =>
    client
      .query(`BEGIN; CREATE ROLE ${role}; ${grants} SET LOCAL ROLE ${role};
        SELECT relaybox.relaybox_add('orders', 'order.placed', '{}')`)
      .finally(() => client.query('ROLLBACK'));
  await expect(addWith(execute)).rejects.toThrow('permission denied for schema');
  await expect(addWith(usage)).rejects.toThrow('permission denied for function');
  await addWith(usage + execute);
});
