import { afterAll, expect, inject, test } from 'vitest';
import { inboxHandler } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';
import { cli } from '../support/cli.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
afterAll(() => box.close());

test('a handler that follows the guide repairs an hour of wrong rows without a second email', async () => {
  await box.query('CREATE TABLE invoices (order_id text PRIMARY KEY, total_cents integer)');
  const withoutTax = inboxHandler<{ orderId: string; netCents: number }>(
    { messageType: 'order.placed' },
    async ({ payload }, { tx, outbox }) => {
      await tx.query('INSERT INTO invoices VALUES ($1, $2)', [payload.orderId, payload.netCents]);
      await outbox.add({ destination: 'emails', messageType: 'invoice.email', payload });
    },
  );
  for (const orderId of ['1', '2'])
    await box.deliver(withoutTax, 'order.placed', { orderId, netCents: 1_000 });

  const handler = inboxHandler<{ orderId: string; netCents: number }>(
    { messageType: 'order.placed' },
    async ({ replay, payload }, { tx, outbox }) => {
      await tx.query(
        `INSERT INTO invoices VALUES ($1, $2)
         ON CONFLICT (order_id) DO UPDATE SET total_cents = excluded.total_cents`,
        [payload.orderId, Math.round(payload.netCents * 1.2)],
      );
      if (replay) return;
      await outbox.add({ destination: 'emails', messageType: 'invoice.email', payload });
    },
  );
  const selection = ['--all', '--type', 'order.placed', '--since', '1h', '--reason', 'wrong tax'];
  expect(await cli(['replay', ...selection, '--yes', '--url', box.url])).toMatchObject({
    code: 0,
    stdout: '2 replayed\n',
  });
  await box.deliver(handler, 'order.placed', { orderId: '3', netCents: 1_000 });

  expect(await box.query('SELECT total_cents FROM invoices')).toEqual(Array(3).fill({ total_cents: 1_200 }));
  expect(await box.query('SELECT 1 FROM outbox_messages')).toHaveLength(3);
});
