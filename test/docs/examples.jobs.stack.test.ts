import { execFile } from 'node:child_process';
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Payments } from '../../examples/jobs/laptop/payments.ts';
import { readStacks } from '../../local/assembly/stacks.ts';
import { query } from '../../local/database/database.ts';
import { withSources } from '../support/guides.ts';
import { local } from '../support/local.ts';
import { scratchFolder } from '../support/scratch.ts';

function copyOfExample(): string {
  const folder = scratchFolder();
  cpSync('examples/jobs', folder, { recursive: true });
  for (const file of globSync(`${folder}/**/*.ts`))
    writeFileSync(file, withSources(readFileSync(file, 'utf8')));
  return folder;
}

async function node(cwd: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd }).catch((error) =>
    expect.fail(`${error.message}${error.stdout}`),
  );
  return stdout;
}

test('the jobs example compiles, and passes its own tests', async () => {
  const folder = copyOfExample();
  await node(folder, resolve('node_modules/typescript/bin/tsc'));
  expect(await node(folder, '--test')).toContain('pass 17');
});

test('only the migrations can read the master login', async () => {
  const folder = copyOfExample();
  vi.stubEnv('CDK_OUTDIR', 'cdk.out');
  onTestFinished(() => void vi.unstubAllEnvs());
  await node(folder, 'app.ts', '--laptop');
  const [{ Resources = {} }] = readStacks(`${folder}/cdk.out`);
  const readers = Object.entries(Resources)
    .filter(([, each]) => each.Type === 'AWS::IAM::Policy' && JSON.stringify(each).includes('DatabaseSecret'))
    .map(([id]) => id.replace(/FunctionRole.*/, ''));
  expect(readers).toEqual(['RelayboxMigration', 'RelayboxTables']);
});

test('under relaybox local, jobs are retried, polled and delayed, with no queue but the wake queues', async () => {
  const folder = copyOfExample();
  const payments = new Payments();
  vi.stubEnv('PAYMENTS_PORT', new URL(await payments.start()).port);
  onTestFinished(() => payments.stop().then(() => void vi.unstubAllEnvs()));
  vi.stubEnv('CDK_OUTDIR', 'cdk.out');
  await node(folder, 'app.ts', '--laptop');
  const { Resources } = JSON.parse(readFileSync(`${folder}/cdk.out/Billing.template.json`, 'utf8'));
  const queues = Object.keys(Resources).filter((id) => Resources[id].Type === 'AWS::SQS::Queue');
  expect(queues).not.toEqual([]);
  expect(queues.filter((id) => !id.includes('Wake'))).toEqual([]);
  const args = ['--app', 'cdk.out'];
  const run = local([...args, '--port', '0', '--no-watch', '--json'], folder);
  const { http, databases } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  const eventually = (sql: string) =>
    expect.poll(() => query('postgres', databases[0].url, sql), { timeout: 240_000, interval: 1000 });

  vi.stubEnv('WEBHOOK_URL', `${http}/Webhook`);
  await node(folder, 'laptop/send.ts', 'invoice.issued', 'A1', 'expired');
  await node(folder, 'laptop/send.ts', 'invoice.issued', 'A2', 'flaky');
  await node(folder, 'laptop/send.ts', 'invoice.issued', 'A3', 'slow');
  await eventually("SELECT id FROM invoices WHERE status = 'paid' ORDER BY id").toEqual([
    { id: 'A2' },
    { id: 'A3' },
  ]);
  await eventually("SELECT FROM reminders WHERE invoice_id = 'A1'").toHaveLength(1);
  expect([...payments.charges.values()].sort()).toEqual(['A2', 'A3']);
  expect(await (await fetch(`${http}/Invoice?id=A1`)).json()).toMatchObject({
    id: 'A1',
    status: 'declined',
    jobs: { charge: { state: 'processed', attempts: 1 } },
  });
  expect(run.output.text).not.toMatch(/\[Warning at|no handler for/);
  run.child.kill('SIGINT');
  expect(await run.ended).toBe(0);
});
