/**
 * A user's first steps, in a project that has installed the package. It needs no shell, so it also runs on Windows.
 * The argument is the URL of a PostgreSQL server. Without it, the embedded one is used.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { testRelaybox } from 'relaybox/testing';
import { handler } from './functions.mjs';

const cli = fileURLToPath(new URL('dist/cli/main.js', import.meta.resolve('relaybox/package.json')));
const box = await testRelaybox({
  url: process.argv[2],
  migrations: 'CREATE TABLE invoices (order_id text)',
  tables: { schema: 'relaybox' },
});
const invoices = async () => (await box.query('TABLE invoices ORDER BY 1')).map((row) => row.order_id);

async function addressOf(local) {
  for await (const line of createInterface({ input: local.stdout }))
    if (line.startsWith('{"http"')) return JSON.parse(line).http;
  throw new Error('relaybox local ended before it was ready');
}

async function orderUnderLocal() {
  const options = ['--synth', 'node app.mjs', '--url', box.url, '--port', '0', '--no-watch', '--json'];
  const local = spawn(process.execPath, [cli, 'local', ...options], { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(local, 'exit');
  try {
    const http = await addressOf(local);
    local.stdout.pipe(process.stderr);
    const answer = await fetch(`${http}/invoke/PlaceOrder`, { method: 'POST', body: '{"orderId":"local"}' });
    assert.equal(answer.status, 200, await answer.text());
    for (let seconds = 0; seconds < 300 && !(await invoices()).includes('local'); seconds++)
      await sleep(1000);
  } finally {
    local.kill('SIGINT');
    await exited;
  }
}

try {
  execFileSync(process.execPath, [cli, 'migrate', '--url', box.url, '--schema', 'second']);
  await box.deliver(handler, 'order.placed', { orderId: 'box' });
  await orderUnderLocal();
  assert.deepEqual(await invoices(), ['box', 'local']);
  console.log('Each order has its invoice.');
} finally {
  await box.close();
}
