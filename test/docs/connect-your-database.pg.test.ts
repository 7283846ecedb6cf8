import { escapeLiteral } from 'pg';
import { afterAll, expect, inject, test } from 'vitest';
import { inboxHandler } from '../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../shared/testing/index.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: "CREATE TABLE invoices (id text, tenant text DEFAULT current_setting('app.tenant', true))",
});
afterAll(() => box.close());

test("a handler's SET LOCAL applies to its own message alone", async () => {
  const handler = inboxHandler({ messageType: 'order.placed' }, async ({ id, headers }, { tx }) => {
    if (headers['tenant']) await tx.query(`SET LOCAL app.tenant = ${escapeLiteral(headers['tenant'])}`);
    await tx.query('INSERT INTO invoices (id) VALUES ($1)', [id]);
  });
  await box.deliver(handler, 'order.placed', {}, { id: 'a', headers: { tenant: "o'neill" } });
  await box.deliver(handler, 'order.placed', {}, { id: 'b' });
  expect(await box.query("SELECT id, tenant FROM invoices WHERE tenant <> ''")).toEqual([
    { id: 'a', tenant: "o'neill" },
  ]);
  expect(await box.query('SELECT FROM invoices')).toHaveLength(2);
});
