/** Takes the start guide's files through the guide to LocalStack. The servers run without Docker, on free ports. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import { query } from '../../local/database/database.ts';
import { commandsIn } from '../support/app-page.ts';
import { editForEmulator, emulatorSteps } from '../support/emulator-steps.ts';
import { startProject, withExtensions, withSources } from '../support/guides.ts';
import { addKeyedOrders, expectInvoicesInOrder } from '../support/keyed-orders.ts';
import { createDatabaseOn } from '../support/server.ts';
import { openTerminal } from './terminal.ts';

const WHOLE_WAY_MS = 2_400_000;

/** Adds what `cdk init` and the install would, on this checkout's sources. `test/start` runs those commands. */
function createProject(): string {
  const project = startProject();
  const { context } = JSON.parse(readFileSync('cdk.json', 'utf8'));
  const flags = Object.entries(context).filter(([name]) => name.startsWith('@aws-cdk'));
  const files = {
    'package.json': '{ "type": "module" }',
    'cdk.json': JSON.stringify({ app: 'node app.ts', context: Object.fromEntries(flags) }),
    'app.ts': `import { App } from 'aws-cdk-lib';
      import { ShopStack } from './lib/shop-stack.ts';
      new ShopStack(new App(), 'ShopStack');`,
    'node_modules/.bin/relaybox': `#!/bin/sh\nexec node "${resolve('cli/main.ts')}" "$@"`,
  };
  mkdirSync(join(project, 'node_modules/.bin'), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text, { mode: 0o755 });
  return project;
}

it("the start guide's stack deploys to LocalStack, writes invoices in order with its own logins, and is destroyed", {
  timeout: WHOLE_WAY_MS,
}, async () => {
  const database = await createDatabaseOn(inject('postgresUrl'));
  onTestFinished(() => database.drop());
  const { hostname, port, username, password } = new URL(database.url);
  const project = createProject();
  editForEmulator(project, (code) =>
    withSources(withExtensions(code))
      .replace("hostname: 'postgres', port: 5432", `hostname: '${hostname}', port: ${port}`)
      .replace("databaseName: 'postgres'", `databaseName: '${database.name}'`)
      .replace('{"username":"postgres","password":"postgres"}', JSON.stringify({ username, password })),
  );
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
