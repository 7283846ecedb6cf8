import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Match, Template } from 'aws-cdk-lib/assertions';
import { expect, inject, it, onTestFinished } from 'vitest';
import { query } from '../../local/database/database.ts';
import { createEmptyDatabase } from '../support/database.ts';
import { run } from './outside.ts';
import { expectOneInvoiceEach, ORDERS, startShop, stopUnderTraffic, warningsOf } from './shop-orders.ts';

const shop = inject('outside').full;
const bin = (name: string) => join(shop, 'node_modules/.bin', name);
cpSync('examples/shop', shop, { recursive: true });

function edit(file: string, from: string | RegExp, to: string): void {
  const text = readFileSync(join(shop, file), 'utf8');
  expect(text).toMatch(from);
  writeFileSync(join(shop, file), text.replace(from, to));
}

it('the shop passes its tests under node:test, and prints no logs or metrics', async () => {
  const output = await run(shop, ['npm', 'test']);
  expect(output).toContain('pass 3');
  expect(output).not.toMatch(/"_aws"|"level"/);
});

it('the shop compiles, and passes the same tests under jest', async () => {
  await run(shop, [
    bin('tsc'),
    '--noEmit',
    'false',
    '--rewriteRelativeImportExtensions',
    '--outDir',
    'build',
  ]);
  edit('build/test/shop.test.js', /import .* 'node:test'/, 'const after = afterAll');
  const config = JSON.stringify({ roots: ['build'], transform: {}, testTimeout: 600_000 });
  const output = await run(shop, [bin('jest'), '--json', '--config', config], {
    NODE_OPTIONS: '--experimental-vm-modules',
  });
  expect(JSON.parse(output)).toMatchObject({ numPassedTests: 3 });
});

it("the shop's stacks have no warning, and its functions wait for their service's migrations", async () => {
  await run(shop, [bin('cdk'), 'synth', '--quiet', '--no-notices', '--strict', '**']);
  const waiting = globSync('cdk.out/assembly-Staging/*.template.json', { cwd: shop }).flatMap((file) => {
    // This also throws on a circular dependency.
    const template = Template.fromString(readFileSync(join(shop, file), 'utf8'));
    const afterTables = Object.entries(template.findResources('Custom::Trigger'))
      .filter(([, { DependsOn = [] }]) =>
        DependsOn.some((id: string) => id.startsWith('RelayboxTablesTrigger')),
      )
      .map(([id]) => id);
    return Object.entries(template.findResources('AWS::Lambda::Function'))
      .filter(([, { DependsOn = [] }]) => DependsOn.some((id: string) => afterTables.includes(id)))
      .map(([id]) => id.slice(0, -8));
  });
  expect(waiting).toEqual(
    expect.arrayContaining(['PlaceOrder', 'RelayboxChargeFunction', 'RelayboxPaymentsFunction']),
  );
});

it.each([
  ['Orders', 'invoice.created'],
  ['Billing', 'order.placed'],
])('%s creates its database, has logins of its own, and limits the types of its inbox', (name, type) => {
  const [file] = globSync(`cdk.out/assembly-Staging/*${name}*.template.json`, { cwd: shop });
  const template = Template.fromString(readFileSync(join(shop, file), 'utf8'));
  for (const Variables of [
    { RELAYBOX_CREATE_DATABASE: 'true', RELAYBOX_LOGINS: Match.anyValue() },
    { RELAYBOX_INBOX_MESSAGE_TYPES: Match.stringLikeRegexp(type) },
  ])
    template.hasResourceProperties('AWS::Lambda::Function', { Environment: { Variables } });
});

it(`under npm, ${ORDERS} orders pass both services and get one invoice each, also over three stops under traffic`, async () => {
  const own = await createEmptyDatabase();
  onTestFinished(() => own.drop());
  const args = ['--app', 'cdk.out', '--no-watch', '--url', own.url];
  const first = await startShop(shop, ...args);
  for (const stack of ['Staging-Orders', 'Staging-Billing', 'Production-Orders', 'Production-Billing']) {
    const name = new URL(first.urlOf(stack)).pathname.slice(1);
    onTestFinished(async () => void (await own.pool.query(`DROP DATABASE ${name} WITH (FORCE)`)));
  }
  expect(first.skipped).toEqual([]);
  await expectOneInvoiceEach(first);
  const accepted = await stopUnderTraffic(first, shop, 'first');

  for (const name of ['second', 'third'])
    accepted.push(...(await stopUnderTraffic(await startShop(shop, ...args), shop, name)));

  const last = await startShop(
    shop,
    ...args,
    '--migrations',
    'orders=orders/drizzle',
    'billing=billing/drizzle',
  );
  expect(await last.order('later', 'good')).toBe(202);
  await last.eventually('Staging-Orders', "SELECT id FROM orders WHERE status <> 'paid'").toEqual([]);
  const orders = await last.column('Staging-Orders', 'SELECT id FROM orders ORDER BY 1');
  expect(orders).toEqual(expect.arrayContaining(accepted));
  expect(await last.column('Staging-Billing', 'SELECT order_id FROM invoices ORDER BY 1')).toEqual(orders);
  for (const stack of ['Staging-Orders', 'Staging-Billing'])
    expect(await run(shop, [bin('relaybox'), 'doctor', '--url', last.urlOf(stack)])).not.toMatch(
      /deployment/i,
    );
  await last.stop();
  // A slow machine may have had to end a handler in the middle of its attempt.
  expect(warningsOf(last).filter((line) => !/lease/i.test(line))).toEqual([]);
});

it('relaybox local shows a bug by its stack, reloads the fix, and runs a repaired message', async () => {
  edit('billing/charge.ts', 'payload.cents', 'payload.total.cents');
  const { says, output, order, eventually, column, urlOf, stop } = await startShop(shop);
  const relaybox = (...args: string[]) =>
    run(shop, [bin('relaybox'), ...args, '--url', urlOf('Staging-Billing')]);
  const status = (id: string) => eventually('Staging-Orders', `SELECT status FROM orders WHERE id = '${id}'`);

  expect(await order('A1', 'good')).toBe(202);
  const [, retriedId = '', frame] = await says(/reading 'cents'\) \(id (\S+)\)\nTypeError\n(.*)/);
  const file = join(shop, 'billing/charge.ts');
  const line =
    readFileSync(file, 'utf8')
      .split('\n')
      .findIndex((text) => text.includes('.total')) + 1;
  expect(frame).toContain(`${file}:${line}:`);
  // Paused, so that a slow synth cannot use up the retries.
  await relaybox('pause', '--type', 'order.placed', '--for', '1h', '--reason', 'bug');
  edit('billing/charge.ts', 'payload.total.cents', 'payload.cents');
  expect(await relaybox('show', retriedId)).toContain(`${file}:${line}:`);
  await says(/Reloaded/);
  await relaybox('resume', '--type', 'order.placed');
  await status('A1').toEqual(['paid']);

  expect(await order('A2', 'expired')).toBe(202);
  const [, failedId = ''] = await says(/ERROR .* The card has expired \(id (\S+)\)/);
  await status('A2').toEqual(['refused']);
  writeFileSync(join(shop, 'fixed.json'), JSON.stringify({ orderId: 'A2', cents: 500, card: 'good' }));
  await relaybox(
    'requeue',
    failedId,
    '--payload',
    'fixed.json',
    '--reason',
    'new card',
    '--yes',
    '--after-on-failed',
  );
  await status('A2').toEqual(['paid']);
  expect(await column('Staging-Billing', 'SELECT order_id FROM invoices ORDER BY 1')).toEqual(['A1', 'A2']);
  expect(output.text).not.toMatch(/migration step|node_modules/);
  expect(warningsOf({ output }).join()).not.toContain('RelayboxWarning');

  await stop();
  await expect(query('postgres', urlOf('Staging-Billing'), 'SELECT 1')).rejects.toThrow('ECONNREFUSED');

  const bundled = globSync('cdk.out/asset.*/index.mjs.map', { cwd: shop }).flatMap(
    (map) => JSON.parse(readFileSync(join(shop, map), 'utf8')).sources,
  );
  expect(bundled).toContain('../../node_modules/relaybox/shared/lambda/functions/inbox-handler.ts');
  expect(
    bundled.filter((path) => /relaybox\/(local|cli|infra|shared\/(testing|store-suite|host))\//.test(path)),
  ).toEqual([]);
});
