import { execFile } from 'node:child_process';
import { appendFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { testRelaybox } from '../../shared/testing/index.ts';
import { extract, startProject } from '../support/guides.ts';

const sqlOf = (page: string) => /^```sql\n(.*?)^```/ms.exec(readFileSync(page, 'utf8'))?.[1] ?? '';
const tablesSql = sqlOf('docs/start.md');
const guide = readFileSync('docs/guides/test-your-handlers.md', 'utf8');

test("the example tests pass on the start guide's files and an embedded server, and print no logs or metrics", async () => {
  const cwd = startProject('run-background-jobs', 'schedules');
  for (const page of ['test-your-handlers', 'run-background-jobs', 'schedules'])
    cpSync(extract(page), cwd, { recursive: true });
  const producerTest = /^test\('an order commits.*?^\}\);/ms.exec(guide)?.[0];
  const itsImport = "import { handler as placeOrder } from '../functions/place-order.ts';";
  appendFileSync(`${cwd}/test/write-invoice.test.ts`, `${itsImport}\n${producerTest}`);
  writeFileSync(`${cwd}/vitest.config.js`, 'export default { test: { globals: true, maxWorkers: 1 } };');
  const vitest = [resolve('node_modules/vitest/vitest.mjs'), 'run', '--no-color'];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, vitest, { cwd });
  expect(stdout).toContain('6 passed (6)');
  expect(stdout + stderr).not.toContain('{"');
});

test('a producer reaches the box through its context, and the environment without one', async () => {
  const open = () => testRelaybox({ url: inject('postgresUrl'), migrations: tablesSql });
  const [box, other] = [await open(), await open()];
  onTestFinished(() => Promise.all([box.close(), other.close()]).then(() => void vi.unstubAllEnvs()));
  const { handler } = await import(`${extract('../start')}/functions/place-order.ts`);
  await expect(handler({ orderId: 'none' })).rejects.toThrow('RELAYBOX_DATABASE must be set');

  vi.stubEnv('RELAYBOX_DATABASE_URL', other.url);
  await handler({ orderId: 'with' }, box.context());
  await handler({ orderId: 'without' });
  expect(await box.added()).toMatchObject([{ payload: { orderId: 'with' } }]);
  expect(await other.added()).toMatchObject([{ payload: { orderId: 'without' } }]);
});
