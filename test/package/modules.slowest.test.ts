import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { expectMainJob, writeJob } from './main-job.ts';
import { lambdaNode, npmInstall, pinned, run } from './outside.ts';

const { tarball, bare, full } = inject('outside');
const bin = (name: string) => join(full, 'node_modules/.bin', name);
writeJob(bare);

it.each(['job.mjs', 'job.cjs'])('installed from git, %s runs the main job', (job) =>
  expectMainJob(bare, job),
);

it('a CommonJS bundle runs the main job, and holds one build only', async () => {
  const flags = '--bundle --platform=node --format=cjs --outfile=bundle/job.cjs --metafile=bundle/meta.json';
  writeFileSync(join(bare, 'both.mjs'), "import 'relaybox/postgres/lambda'; import './job.cjs';");
  await run(bare, [bin('esbuild'), 'both.mjs', ...flags.split(' ')]);
  expect(readFileSync(join(bare, 'bundle/meta.json'), 'utf8')).not.toContain('relaybox/dist/cjs');
  // A bundle lacks the migrations' SQL files.
  await expectMainJob(bare, 'bundle/job.cjs', 'job.cjs');
});

it('import and require give the same classes and functions, for every entry point', async () => {
  const entries = Object.keys(manifest.exports)
    .filter((path) => !path.endsWith('.json'))
    .map((path) => path.replace('.', 'relaybox'));
  cpSync('test/package/project/entries.mjs.txt', join(full, '.entries.mjs'));
  const differences = JSON.parse(await run(full, [...lambdaNode, '.entries.mjs', ...entries]));
  expect(differences).toEqual(Object.fromEntries(entries.map((entry) => [entry, []])));
});

it.each([
  ['module', "import { cron } from 'relaybox/schedule';"],
  ['commonjs', "const { cron } = require('relaybox/schedule');"],
])('without the optional peers, a %s script finds the next time of a cron pattern', async (type, load) => {
  const script = `${load} console.log(cron('0 7 * * *', 'Asia/Tokyo').next(new Date('2030-01-01')).toISOString())`;
  const output = await run(bare, [...lambdaNode, `--input-type=${type}`, '--eval', script]);
  expect(output.trim()).toBe('2030-01-01T22:00:00.000Z');
});

it('CommonJS starts the embedded PostgreSQL, which is an ES module', async () => {
  const script = `require('relaybox/testing').testRelaybox().then(async (box) => {
    console.log(JSON.stringify(await box.query('SELECT 1 AS one')));
    await box.close();
  })`;
  const output = await run(full, [...lambdaNode, '--input-type=commonjs', '--eval', script]);
  expect(JSON.parse(output)).toEqual([{ one: 1 }]);
});

it('ts-jest with TypeScript 6 runs the test box', async () => {
  // Nested, to use the shared install.
  const project = join(full, '.ts-jest');
  mkdirSync(project);
  cpSync('test/package/project/box.test.ts.txt', join(project, 'box.test.ts'));
  const compilerOptions = {
    target: 'ES2025',
    module: 'commonjs',
    moduleResolution: 'bundler',
    strict: true,
    types: ['jest', 'node'],
    skipLibCheck: true,
  };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  writeFileSync(join(project, 'package.json'), JSON.stringify({ jest: { preset: 'ts-jest' } }));
  await run(project, [...npmInstall, ...pinned('jest', '@types/jest', 'ts-jest'), 'typescript@6.0.3']);
  const output = await run(project, ['npx', 'jest', '--json'], { SERVER_URL: inject('postgresUrl') });
  expect(JSON.parse(output)).toMatchObject({ numPassedTests: 3 });
});

it('publint accepts the tarball', async () => {
  expect(await run(full, [bin('publint'), 'run', tarball, '--strict'])).not.toMatch(/Errors|Warnings/);
});

it('the types resolve and match the code under nodenext and bundler', async () => {
  // It fails for any problem but those of `node10`, which the profile ignores.
  expect(await run(full, [bin('attw'), '--profile', 'node16', tarball])).toContain('bundler: 🟢');
});
