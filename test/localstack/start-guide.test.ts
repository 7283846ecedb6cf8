/** Takes the start guide's files through the guide to LocalStack. The servers run without Docker, on free ports. */
import { expect, inject, it, onTestFinished } from 'vitest';
import { query } from '../../local/database/database.ts';
import { commandsIn } from '../support/app-page.ts';
import { emulatorSteps } from '../support/emulator-steps.ts';
import { addKeyedOrders, expectInvoicesInOrder } from '../support/keyed-orders.ts';
import { createDatabaseOn } from '../support/server.ts';
import { emulatedProject } from './project.ts';
import { openTerminal } from './terminal.ts';

const WHOLE_WAY_MS = 2_400_000;

it("the start guide's stack deploys to LocalStack, writes invoices in order with its own logins, and is destroyed", {
  timeout: WHOLE_WAY_MS,
}, async () => {
  const database = await createDatabaseOn(inject('postgresUrl'));
  onTestFinished(() => database.drop());
  const project = emulatedProject(database.url);
  const { run, accountCalls } = await openTerminal(project, {
    'http://127.0.0.1:4566': inject('localstack'),
  });

  for (const command of commandsIn(emulatorSteps.deploy)) await run(command);
  const [placeOrder = '', select = '', doctor = ''] = commandsIn(emulatorSteps.order);
  await run(placeOrder);
  const [, sql = ''] = /^psql .* -c '(.+)'$/.exec(select) ?? [];
  await expect
    .poll(() => query('postgres', database.url, sql), { timeout: 900_000 })
    .toEqual([{ order_id: '123' }]);
  await run(doctor);

  await query('postgres', database.url, 'ALTER TABLE invoices ADD login text DEFAULT current_user');
  await addKeyedOrders(database.url);
  await expectInvoicesInOrder(database.url, 900_000);
  const logins = await query(
    'postgres',
    database.url,
    "SELECT DISTINCT login FROM invoices WHERE order_id <> '123'",
  );
  expect(logins).toEqual([{ login: expect.stringMatching(/^relaybox_\w+_handler$/) }]);

  const [, destroy = ''] = /To remove the stack, run `(.+?)`/.exec(emulatorSteps.order) ?? [];
  expect(await run(destroy)).toMatch(/ShopStack.*destroyed/);
  expect(accountCalls).toEqual([]);
});
