import { expect, test } from 'vitest';
import { synthWarnings } from '../../local/assembly/warnings.ts';
import { query } from '../../local/database/database.ts';
import { addKeyedOrders, expectInvoicesInOrder } from '../support/keyed-orders.ts';
import { local } from '../support/local.ts';
import { readmeStack } from '../support/readme-stack.ts';

test("the README's blocks synthesise without a warning, and turn orders into invoices, in the order of their keys", async () => {
  const { app, folder } = await readmeStack();
  const { directory } = app.synth();
  expect(synthWarnings(directory)).toEqual([]);

  const run = local(['--app', directory, '--port', '0', '--no-watch', '--json'], folder);
  const { http, databases } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  const response = await fetch(`${http}/invoke/PlaceOrder`, { method: 'POST', body: '{"orderId":"A1"}' });
  expect(response.status).toBe(200);
  await expect
    .poll(() => query('postgres', databases[0].url, 'SELECT order_id FROM invoices'), {
      timeout: 180_000,
      interval: 500,
    })
    .toEqual([{ order_id: 'A1' }]);

  await addKeyedOrders(databases[0].url);
  await fetch(`${http}/invoke/PlaceOrder`, { method: 'POST', body: '{"orderId":"A2"}' });
  await expectInvoicesInOrder(databases[0].url, 180_000);
  run.child.kill('SIGINT');
  expect(await run.ended).toBe(0);
});
