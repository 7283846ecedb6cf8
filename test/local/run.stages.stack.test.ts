import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { local } from '../support/local.ts';
import { projectFolder } from '../support/project-folder.ts';
import { until } from '../support/until.ts';

const appWith = (version: string): string => `import { App, Duration, Stack, Stage } from 'aws-cdk-lib';
  import * as lambda from 'aws-cdk-lib/aws-lambda';
  const app = new App();
  for (const id of ['Dev', 'Prod'])
    new lambda.Function(new Stack(new Stage(app, id), 'Shop'), id + 'Api', {
      code: lambda.Code.fromInline('exports.handler = async () => process.env.VERSION'), handler: 'index.handler',
      runtime: lambda.Runtime.NODEJS_24_X, timeout: Duration.minutes(1), environment: { VERSION: '${version}' } });`;

test("--app with a stage's folder runs that stage alone, after a save and after the user's own synth", async () => {
  const cwd = projectFolder({ 'cdk.json': '{}' });
  const save = (version: string) => writeFileSync(join(cwd, 'app.mjs'), appWith(version));
  const env = { ...process.env, CDK_OUTDIR: join(cwd, 'cdk.out') };
  const synth = (file: string) => execFileSync(process.execPath, [file], { cwd, env });
  save('first');
  synth('app.mjs');
  const options = ['--app', 'cdk.out/assembly-Dev', '--synth', `"${process.execPath}" app.mjs`];
  const run = local([...options, '--port', '0', '--json'], cwd);
  const { http } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  const invoke = (name: string) => fetch(`${http}/invoke/${name}`, { method: 'POST', body: '{}' });

  save('second');
  await run.says(/app.mjs changed.*Reloaded/s);
  expect(await (await invoke('DevApi')).json()).toBe('second');
  expect((await invoke('ProdApi')).ok).toBe(false);

  // The watcher ignores a hidden file, so only the synth can bring this version.
  writeFileSync(join(cwd, '.own.mjs'), appWith('third'));
  synth('.own.mjs');
  await until(
    async () => (await invoke('DevApi')).json(),
    (version) => version === 'third',
  );
  expect((await invoke('ProdApi')).ok).toBe(false);
  run.child.kill('SIGINT');
  await run.ended;
});

test.each([[[]], [['--no-watch']]])(
  '--app says that it misses an earlier edit, keeps the last synth, and its advice runs the edit, with %j',
  async (flags) => {
    const cwd = projectFolder({ 'cdk.json': '{}', 'app.mjs': appWith('synthesised') });
    const env = { ...process.env, CDK_OUTDIR: join(cwd, 'out') };
    const synth = () => execFileSync(process.execPath, ['app.mjs'], { cwd, env });
    synth();
    writeFileSync(join(cwd, 'app.mjs'), appWith('edited'));
    async function start() {
      const options = ['--app', 'out/assembly-Dev', '--synth', `"${process.execPath}" app.mjs`, ...flags];
      const run = local([...options, '--port', '0', '--json'], cwd);
      const { http } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
      const version = async () => (await fetch(`${http}/invoke/DevApi`, { method: 'POST' })).json();
      async function stop(): Promise<void> {
        run.child.kill('SIGINT');
        await run.ended;
      }
      return { output: run.output, version, stop };
    }

    let run = await start();
    expect(run.output.text).toMatch(/starts from the last synth.*repeat the synth that wrote out,/);
    expect(run.output.text).not.toMatch(/Running:|with --synth/);
    expect(await run.version()).toBe('synthesised');

    synth();
    if (run.output.text.includes('Then start again.')) {
      await run.stop();
      run = await start();
    }
    await until(run.version, (version) => version === 'edited');
    await run.stop();
  },
);

test('--app says that a save would lose the options of the last synth', async () => {
  const cwd = projectFolder({ 'cdk.json': '{ "app": "node app.mjs" }', 'app.mjs': appWith('synthesised') });
  execFileSync(process.execPath, ['app.mjs'], { cwd, env: { ...process.env, CDK_OUTDIR: join(cwd, 'out') } });
  const run = local(['--app', 'out/assembly-Dev', '--port', '0', '--json'], cwd);
  await run.says(/^\{"http".*\}$/m);
  run.child.kill('SIGINT');
  await run.ended;
  expect(run.output.text).toMatch(/overwrites that folder.*with --synth/);
});
