import { execFile } from 'node:child_process';
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { signedChange } from '../../examples/jobs/laptop/accounting.ts';
import { Payments } from '../../examples/jobs/laptop/payments.ts';
import { cli } from '../support/cli.ts';
import { withSources } from '../support/guides.ts';
import { local } from '../support/local.ts';
import { scratchFolder } from '../support/scratch.ts';

test('schedules run on the laptop, at once after requeue --now, and the terminal names no reserved type', async () => {
  const folder = scratchFolder();
  cpSync('examples/jobs', folder, { recursive: true });
  for (const file of globSync(`${folder}/**/*.ts`))
    writeFileSync(file, withSources(readFileSync(file, 'utf8')));
  const payments = new Payments();
  const env = { ...process.env, CDK_OUTDIR: 'cdk.out', PAYMENTS_PORT: new URL(await payments.start()).port };
  onTestFinished(() => payments.stop());
  await promisify(execFile)(process.execPath, ['app.ts', '--laptop'], { cwd: folder, env });
  const run = local(['--app', 'cdk.out', '--port', '0', '--no-watch', '--json'], folder);
  const { http, databases } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  const subscribe = (active: boolean) =>
    fetch(`${http}/Webhook`, { method: 'POST', ...signedChange('S1', active) });
  const operator = async (...words: string[]) => (await cli([...words, '--url', databases[0].url])).stdout;

  await subscribe(true);
  await run.says(/renewal\.due \S+ added to the inbox as a schedule/);
  for (const type of ['cleanup.due', 'renewal.due']) {
    const list = () => operator('list', '--state', 'scheduled', '--type', type);
    await expect.poll(list, { interval: 500 }).toContain(`${type} (schedule)`);
    const [id = ''] = /[\da-f-]{36}/.exec(await list()) ?? [];
    expect(await operator('requeue', id, '--now', '--yes')).toContain('1 requeued');
    await run.says(new RegExp(`${type} \\S+ handled, as the run for`));
  }
  await subscribe(false);
  await run.says(/renewal\.due with job key S1 cancelled/);
  expect(run.output.text).not.toMatch(/relaybox\.schedule|WARN|ERROR|pending message/);
  run.child.kill('SIGINT');
  expect(await run.ended).toBe(0);
});
