/** What the manual says about ids and about the rights of `relaybox_add`. */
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
  migrations: 'CREATE TABLE carts (id text, reminder_id uuid)',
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

test('the reminder replaces one that waits, and follows one that was sent', async () => {
  const { handler: remind } = await import(`${extract('../producing')}/remind.ts`);
  const handle = vi.fn();
  await box.query("INSERT INTO carts VALUES ('a')");
  for (const sent of [1, 2]) {
    await Promise.all([1, 2].map(() => remind({ cartId: 'a' }, box.context())));
    await box.advance('1d');
    await box.runUntilIdle({ handlers: [inboxHandler({ messageType: 'cart.reminder' }, handle)] });
    expect(handle).toHaveBeenCalledTimes(sent);
  }
});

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
