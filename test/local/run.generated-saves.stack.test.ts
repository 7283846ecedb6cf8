import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as fc from 'fast-check';
import { expect, inject, test } from 'vitest';
import { withSources } from '../support/guides.ts';
import { local } from '../support/local.ts';
import { projectFolder } from '../support/project-folder.ts';

/** What each file of the monorepo says in a version. `plain.ts` is a `NodejsFunction`, which only a synth can bundle. */
const FILES = {
  'infra/stage.mjs': (version: number) => `export default '${version}';`,
  'packages/shared.ts': (version: number) => `export default ${version};`,
  'services/api.ts': handler,
  'services/plain.ts': handler,
};
type File = keyof typeof FILES;

function handler(version: number): string {
  return `import shared from '../packages/shared.ts';
    export const handler = async () => [${version}, shared, Number(process.env.STAGE)];`;
}

/** A synth reads all its files, and can fail. If `hold` exists, it then writes `held`, and waits until that is gone. */
const appWith = (added: readonly string[]) =>
  withSources(`import fs from 'node:fs';
  import cdk from 'aws-cdk-lib';
  import { handlerCode } from 'relaybox/cdk';
  import STAGE from './stage.mjs';
  const stack = new cdk.Stack(new cdk.App(), 'Shop'), lambda = cdk.aws_lambda;
  const common = { runtime: lambda.Runtime.NODEJS_24_X, timeout: cdk.Duration.minutes(5), environment: { STAGE } };
  try {
    new cdk.aws_lambda_nodejs.NodejsFunction(stack, 'plain', { ...common, entry: '../services/plain.ts',
      depsLockFilePath: ${JSON.stringify(resolve('package-lock.json'))}, bundling: { sourceMap: true } });
    for (const id of ${JSON.stringify(['api', ...added])})
      new lambda.Function(stack, id, { ...common, handler: 'index.handler', code: handlerCode('../services/' + id + '.ts') });
  } finally {
    if (fs.existsSync('hold')) fs.writeFileSync('held', '');
    while (fs.existsSync('held')) await new Promise((go) => setTimeout(go, 50));
  }`);

/** In this repository, the command would run the example instead of a first synth. */
const MAIN = `import { serveConsole } from '${pathToFileURL('cli/commands/console.ts')}';
  import { runLocal } from '${pathToFileURL('local/run.ts')}';
  const synth = JSON.stringify(process.execPath) + ' app.mjs';
  await runLocal({ app: 'cdk.out', synth, synthFirst: true, watch: true, port: 0, json: true, serveConsole });
  process.exit(0);`;

const MOMENTS = ['during a synth', 'during a synth that fails', 'after a failed synth'] as const;
const NAMES = Object.keys(FILES) as File[];
const rounds = fc
  .shuffledSubarray([...MOMENTS], { minLength: MOMENTS.length })
  .chain((moments) =>
    fc.tuple(...moments.map((moment) => fc.tuple(fc.constant(moment), fc.subarray(NAMES, { maxLength: 2 })))),
  );
// Only one file is saved during each start, because its synth would also load the others.
const series = (await fc.sample(rounds, { seed: 12, numRuns: NAMES.length })).map((each, at) => [
  NAMES[at],
  each,
]);

function monorepo() {
  const root = projectFolder({
    ...Object.fromEntries(NAMES.map((file) => [file, FILES[file](0)])),
    '.git/HEAD': '',
    'infra/app.mjs': appWith([]),
    'infra/.main.mjs': MAIN,
    'infra/hold': '',
  });
  const versions = Object.fromEntries(NAMES.map((file) => [file, 0]));
  const added: string[] = [];
  let count = 0;
  const write = (file: string, text: string) => writeFileSync(join(root, file), text);
  const env = { ...process.env, CDK_VALIDATION: 'false', RELAYBOX_LOCAL_POSTGRES_URL: inject('postgresUrl') };
  const run = local([], join(root, 'infra'), '.main.mjs', env);
  return {
    ...run,
    save(file: string) {
      versions[file] = ++count;
      write(file, (FILES[file] ?? handler)(count));
    },
    /** Adds a function to the stack, which starts a synth. Returns its file. */
    add(text: string) {
      const file = `services/new${added.length}.ts`;
      added.push(`new${added.length}`);
      versions[file] = 0;
      write(file, text);
      run.output.text = '';
      write('infra/app.mjs', appWith(added));
      return file;
    },
    hold: () => write('infra/hold', ''),
    isHeld: () => expect.poll(() => existsSync(join(root, 'infra/held'))).toBe(true),
    release(files = ['hold', 'held']) {
      for (const file of files) rmSync(join(root, 'infra', file));
    },
    expected: () =>
      ['api', 'plain', ...added].map((id) => [
        id,
        [`services/${id}.ts`, 'packages/shared.ts', 'infra/stage.mjs'].map((file) => versions[file]),
      ]),
  };
}

test.each(series)('every save runs in a monorepo, if %s is saved during the start', async (first, steps) => {
  const app = monorepo();
  await app.isHeld();
  app.save(first);
  app.release();
  const { http } = JSON.parse((await app.says(/^\{"http".*\}$/m))[0]);
  const answerOf = async ([id]) => [
    id,
    await (await fetch(`${http}/invoke/${id}`, { method: 'POST' })).json(),
  ];
  const catchesUp = (message: string) =>
    expect
      .poll(() => Promise.all(app.expected().map(answerOf)), { message, interval: 500 })
      .toEqual(app.expected());
  await catchesUp('the start');

  for (const [moment, files] of steps) {
    if (moment !== 'after a failed synth') app.hold();
    const added = app.add(moment === 'during a synth' ? handler(0) : 'export const =');
    if (moment === 'after a failed synth') {
      await app.says(/The synth failed/);
      for (const file of files) {
        app.output.text = '';
        app.save(file);
        await app.says(/The synth failed/);
      }
      app.save(added);
    } else {
      await app.isHeld();
      for (const file of [...files, added]) app.save(file);
      app.release();
    }
    await catchesUp(`${files} ${moment}`);
  }
  app.child.kill('SIGINT');
  await app.ended;
});

test('a synth that passes is loaded before the next one runs, and Ctrl-C ends that one in silence', async () => {
  const app = monorepo();
  await app.isHeld();
  app.release();
  await app.says(/^\{"http".*\}$/m);
  app.hold();
  app.add(handler(0));
  await app.isHeld();
  app.save('infra/stage.mjs');
  app.release(['held']);
  await app.isHeld();
  expect(app.output.text).toMatch(/Running: .*Reloaded.*Running: /s);

  app.output.text = '';
  app.child.kill('SIGINT');
  expect(await app.ended).toBe(0);
  app.release();
  expect(app.output.text.trim()).toBe('Stopping (press Ctrl-C again to force quit) …');
});
