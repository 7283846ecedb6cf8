import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pg from 'pg';
import { expect, inject, it } from 'vitest';
import { local } from '../support/local.ts';
import { outsideEnv, run } from './outside.ts';

const shop = inject('outside').full;
const bin = (name: string) => join(shop, 'node_modules/.bin', name);
cpSync('examples/shop', shop, { recursive: true });

function edit(file: string, from: string | RegExp, to: string): void {
  const text = readFileSync(join(shop, file), 'utf8');
  expect(text).toMatch(from);
  writeFileSync(join(shop, file), text.replace(from, to));
}

async function query(url: string, sql: string): Promise<unknown[]> {
  const client = new pg.Client(url);
  await client.connect();
  return (await client.query({ text: sql, rowMode: 'array' }).finally(() => client.end())).rows.flat();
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
  const config = JSON.stringify({ roots: ['build'], transform: {}, testTimeout: 60_000 });
  const output = await run(shop, [bin('jest'), '--json', '--config', config], {
    NODE_OPTIONS: '--experimental-vm-modules',
  });
  expect(JSON.parse(output)).toMatchObject({ numPassedTests: 3 });
});

it('relaybox local shows a bug by its stack, reloads the fix, and runs a repaired message', async () => {
  edit('functions/invoice.ts', 'payload.cents', 'payload.total.cents');
  const { says, output, child, ended } = local(
    ['--migrations', 'db', '--port', '0', '--json'],
    shop,
    bin('relaybox'),
    outsideEnv,
  );
  const { http, database, skipped } = JSON.parse((await says(/^\{"http".*\}$/m))[0]);
  expect(skipped).toEqual([]);
  const order = (orderId: string, sku: string) => JSON.stringify({ orderId, sku, cents: 500 });
  const post = async (body: string) => (await fetch(`${http}/orders`, { method: 'POST', body })).status;
  const relaybox = (...args: string[]) => run(shop, [bin('relaybox'), ...args, '--url', database]);
  const emails = (id: string) =>
    expect.poll(() => query(database, `SELECT subject FROM emails WHERE order_id = '${id}' ORDER BY 1`), {
      timeout: 120_000,
      interval: 300,
    });

  expect(await post(order('A1', 'tea'))).toBe(202);
  const [, retriedId = '', frame] = await says(/reading 'cents'\) \(id (\S+)\)\nTypeError\n(.*)/);
  const file = join(shop, 'functions/invoice.ts');
  const line =
    readFileSync(file, 'utf8')
      .split('\n')
      .findIndex((text) => text.includes('.total')) + 1;
  expect(frame).toContain(`${file}:${line}:`);
  // Paused, so that a slow synth cannot use up the retries.
  await relaybox('pause', '--type', 'stock.reserved', '--for', '1h', '--reason', 'bug');
  edit('functions/invoice.ts', 'payload.total.cents', 'payload.cents');
  expect(await relaybox('show', retriedId)).toContain(`${file}:${line}:`);
  await says(/Reloaded/);
  await relaybox('resume', '--type', 'stock.reserved');
  await emails('A1').toEqual(['On its way']);

  expect(await post(order('A2', 'tee'))).toBe(202);
  const [, failedId = ''] = await says(/ERROR .* We only sell tea \(id (\S+)\)/);
  await emails('A2').toEqual(['We only sell tea']);
  writeFileSync(join(shop, 'fixed.json'), order('A2', 'tea'));
  await relaybox('requeue', failedId, '--payload', 'fixed.json', '--reason', 'typo', '--yes');
  await emails('A2').toEqual(['On its way', 'We only sell tea']);
  expect(await query(database, 'SELECT order_id FROM invoices ORDER BY 1')).toEqual(['A1', 'A2']);
  expect(output.text).not.toMatch(/migration step|node_modules|RelayboxWarning/);

  child.kill('SIGINT');
  expect(await ended).toBe(0);
  await expect(query(database, 'SELECT 1')).rejects.toThrow('ECONNREFUSED');

  const bundled = globSync('cdk.out/asset.*/index.mjs.map', { cwd: shop }).flatMap(
    (map) => JSON.parse(readFileSync(join(shop, map), 'utf8')).sources,
  );
  expect(bundled).toContain('../../node_modules/relaybox/shared/lambda/functions/inbox-handler.ts');
  expect(
    bundled.filter((path) => /relaybox\/(local|cli|infra|shared\/(testing|store-suite|host))\//.test(path)),
  ).toEqual([]);
});
