/** The setup file of docs/errors.md, in a project that has installed the package. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { expect, inject, it } from 'vitest';
import { emptyProject, run } from './outside.ts';

const { full } = inject('outside');
const [, setup] = /```js\n(\/\/ fail-on-warnings\.js\n.*?)```/s.exec(readFileSync('docs/errors.md', 'utf8'));

const RUNNERS = {
  Jest: {
    command: [join(full, 'node_modules/.bin/jest'), '--json', '--setupFilesAfterEnv=./fail-on-warnings.js'],
    start: "const { RetryAfter } = require('relaybox'), mocks = jest;",
    files: { 'package.json': '{ "private": true }' },
  },
  Vitest: {
    command: [process.execPath, resolve('node_modules/vitest/vitest.mjs'), 'run', '--reporter=json'],
    start: "import { RetryAfter } from 'relaybox'; const mocks = vi;",
    files: {
      'vitest.config.js':
        "export default { test: { globals: true, setupFiles: ['./fail-on-warnings.js'] } };",
    },
  },
};

const MISTAKE = "new RetryAfter('1h30m');";
const PASSING = {
  quiet: "test('a', () => { process.emitWarning('of another library'); });",
  accepted: "test('a', () => { new RetryAfter(40 * 86400); });",
};
const FAILING = {
  'in-a-test': `test('a', () => { ${MISTAKE} });`,
  'at-import': `${MISTAKE} test('a', () => {});`,
  'with-restored-mocks': `afterEach(() => { mocks.restoreAllMocks(); }); test('a', () => { ${MISTAKE} });`,
};

it.each(Object.entries(RUNNERS))('in %s, it fails the tests that cause a warning', async (name, runner) => {
  // Nested, to use the shared install.
  const project = emptyProject(join(full, `.warnings-${name}`));
  mkdirSync(join(project, 'test'));
  const files = { ...runner.files, 'fail-on-warnings.js': setup.replace('[]', "['RELAYBOX_LONG_WAIT']") };
  for (const [file, code] of Object.entries({ ...PASSING, ...FAILING }))
    files[`test/${file}.test.js`] = `${runner.start}\n${code}`;
  for (const [file, text] of Object.entries(files)) writeFileSync(join(project, file), text);

  await expect(run(project, [...runner.command, '--outputFile=result.json'])).rejects.toThrow();

  const { testResults } = JSON.parse(readFileSync(join(project, 'result.json'), 'utf8'));
  const outcomes = testResults.map(({ name, assertionResults: [{ status, failureMessages }] }) => [
    basename(name, '.test.js'),
    status === 'passed' ? status : failureMessages[0],
  ]);
  expect(Object.fromEntries(outcomes)).toEqual({
    ...Object.fromEntries(Object.keys(PASSING).map((file) => [file, 'passed'])),
    ...Object.fromEntries(Object.keys(FAILING).map((file) => [file, expect.stringContaining('cannot read')])),
  });
});
