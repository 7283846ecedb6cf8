/** The README's stack, deployed to a server that is as empty as a new Aurora cluster. */
import { beforeEach, expect, test } from 'vitest';
import { query } from '../../local/database/database.ts';
import { urlAs } from '../support/database.ts';
import { type Deployed, deployed } from '../support/infra/deployed.ts';
import { startRdsLike } from '../support/rds-like.ts';
import { readmeStack } from '../support/readme-stack.ts';

let server: Awaited<ReturnType<typeof startRdsLike>>;

beforeEach(async () => {
  server = await startRdsLike({ empty: true });
  return server.stop;
});

async function stackWith(edit?: (code: string) => string, name?: string): Promise<Deployed> {
  const { app } = await readmeStack(edit, name);
  return await deployed(app.synth().directory, server);
}

const withProp = (prop: string) => (code: string) => code.replace("'Relaybox', {", `$& ${prop},`);
const creating = withProp('migration: { createDatabase: true }');

async function placeOrder({ invoke, sqs }: Deployed, orderId: string): Promise<void> {
  await invoke('RelayboxPlaceOrderFunction', { orderId });
  await invoke('RelayboxRelayFunction');
  const Records = await sqs.records(sqs.queue('RelayboxInboxordersQueue.fifo'));
  await invoke('RelayboxInboxordersFunction', { Records });
  await invoke('RelayboxWriteInvoiceFunction');
}

function invoicesIn(database: string): Promise<unknown> {
  return query('postgres', new URL(database, server.url).href, 'SELECT order_id FROM invoices');
}

async function databases(): Promise<string[]> {
  const { rows } = await server.admin.query(
    "SELECT datname FROM pg_database WHERE datdba = 'master'::regrole",
  );
  return rows.map(({ datname }) => datname);
}

test.each([
  ['as it is', undefined],
  ['with sleep', withProp('sleep: true')],
  [
    'with IAM logins',
    (code: string) =>
      code
        .replace('logins: true', 'logins: { iam: true, tables: ["orders", "invoices"] }')
        .replace('const relaybox', 'cluster.node.defaultChild.enableIamDatabaseAuthentication = true; $&'),
  ],
])('%s, the first order gets its invoice, and the next deployment keeps it', async (_, edit) => {
  const shop = await stackWith(edit);
  await shop.migrate(1);
  await placeOrder(shop, 'A1');
  await shop.migrate(2);
  expect(await invoicesIn('app')).toEqual([{ order_id: 'A1' }]);
});

test('the producer cannot drop a table, read a payload or create a role', async () => {
  await (await stackWith()).migrate(1);
  const { rows } = await server.admin.query("SELECT rolname FROM pg_roles WHERE rolname LIKE '%\\_producer'");
  const [{ rolname }] = rows;
  const url = urlAs(new URL('app', server.url).href, rolname, `of-${rolname}`);
  await query('postgres', url, "INSERT INTO orders VALUES ('A1')");
  for (const statement of [
    'DROP TABLE orders',
    'DROP TABLE relaybox.outbox_messages',
    'SELECT payload FROM relaybox.outbox_messages',
    'SELECT payload FROM relaybox.inbox_messages',
    'CREATE ROLE intruder',
  ])
    await expect(query('postgres', url, statement), statement).rejects.toThrow(
      /permission denied|must be owner/,
    );
});

test('a mistyped name beside another database fails, and the error names that one', async () => {
  await server.admin.query('CREATE DATABASE shop');
  const shop = await stackWith();
  await expect(shop.migrate(1)).rejects.toThrow(
    /"app" does not exist.*"shop".*Correct databaseName.*createDatabase/,
  );
  expect(await databases()).toEqual([]);
});

test("an empty server fails a later deployment, until the error's options are set", async () => {
  const shop = await stackWith();
  await expect(shop.migrate(2)).rejects.toThrow(
    /replaced the server.*migration.createDatabase to true.*migration.startEmpty/,
  );
  expect(await databases()).toEqual([]);
  await (await stackWith(withProp('migration: { createDatabase: true, startEmpty: true }'))).migrate(3);
  await shop.migrate(4);
  expect(await databases()).toEqual(['app']);
});

test('two services with createDatabase deploy to one server at once', async () => {
  const serviceOn = (name: string) => stackWith((code) => creating(code).replace("'app'", `'${name}'`), name);
  const services = { orders: await serviceOn('orders'), billing: await serviceOn('billing') };
  await Promise.all(Object.values(services).map((service) => service.migrate(1)));
  for (const [name, service] of Object.entries(services)) {
    await placeOrder(service, name);
    expect(await invoicesIn(name)).toEqual([{ order_id: name }]);
  }
});
