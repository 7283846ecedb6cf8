/** Runs the checks of a clone that has the settings and files of the ready-made app's page. */
import { spawnSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { httpApi, ownTest } from '../support/app-additions.ts';
import { commandsIn, copyClone, ownFunctions, saveBlocks, section } from '../support/app-page.ts';

/** The tests of the first tier that read cdk.json or infra/app.ts. */
const OUR_TESTS = ['test/layers.test.ts', 'test/infra/checks/facts.context.fast.cdk.test.ts'];
const CONFIGURATION = ['vitest.config.ts', 'test/sqlserver/vitest.config.ts', 'test/plans'];
const [typecheck = '', lint = '', testApp = ''] = commandsIn(section('Test them'));

const clone = mkdtempSync(join(tmpdir(), 'clone-'));

beforeAll(() => {
  copyClone(clone);
  for (const path of ['.gitignore', ...CONFIGURATION, 'test/support', 'test/fixtures', ...OUR_TESTS]) {
    const filter = (file: string) => file === path || !file.endsWith('.test.ts');
    cpSync(path, join(clone, path), { recursive: true, filter });
  }
  symlinkSync(resolve('test/.tools'), join(clone, 'test/.tools'), 'junction');
  // Biome cannot follow a link out of its project.
  appendFileSync(join(clone, '.gitignore'), '/test/\n');
  saveBlocks(clone, section('Deploy it') + ownFunctions() + ownTest + httpApi);
  // A service soon shares a name between its functions and its stack, and looks something up.
  writeFileSync(join(clone, 'app/names.ts'), "export const PLACED = 'order.placed';\n");
  appendFileSync(join(clone, 'infra/app.ts'), "export { PLACED } from '../app/names.ts';\n");
  writeFileSync(join(clone, 'cdk.context.json'), JSON.stringify({ zones: ['a', 'b'] }, null, 2));
  return () => rmSync(clone, { recursive: true });
});

function run(command: string, outcome: 'passes' | 'fails'): string {
  const env = { ...process.env, NO_COLOR: '1', RELAYBOX_TEST_BUNDLES: 'built' };
  const { status, stdout, stderr } = spawnSync(command, { cwd: clone, env, shell: true, encoding: 'utf8' });
  expect(status === 0 ? 'passes' : 'fails', stdout + stderr).toBe(outcome);
  return stdout + stderr;
}

/** Changes a file until the test ends. */
function edit(file: string, from: string, to: string): void {
  const path = join(clone, file);
  const text = readFileSync(path, 'utf8');
  expect(text).toContain(from);
  writeFileSync(path, text.replace(from, to));
  onTestFinished(() => writeFileSync(path, text));
}

test('the type check passes, and finds a misspelt field in a function and in the stack', () => {
  // The manual's other pages write no extensions.
  edit('app/api.ts', './place-order.ts', './place-order');
  run(typecheck, 'passes');
  edit('app/write-invoice.ts', 'payload.orderId', 'payload.order');
  edit('infra/app.ts', 'expectedConcurrency', 'expectedConcurency');
  expect(run(typecheck, 'fails')).toMatch(
    /app\/write-invoice\.ts.*'order'.*infra\/app\.ts.*'expectedConcurency'/s,
  );
});

test('the linter passes, and finds a fault in a function', () => {
  run(lint, 'passes');
  edit('app/place-order.ts', 'orderId: string', 'orderId: any');
  expect(run(lint, 'fails')).toMatch(/place-order\.ts.*noExplicitAny/);
});

test("the page's command runs only your tests", () => {
  expect(run(testApp, 'passes')).toMatch(/Test Files +1 passed \(1\)/);
});

test('`npm test` fails for a test of yours, while ours pass with any settings', () => {
  edit('app/write-invoice.ts', '[payload.orderId]', "['wrong']");
  edit('cdk.json', '"relaybox:database": "new"', '"relaybox:database": "existing"');
  const output = run('npm test', 'fails');
  expect(output).toMatch(/FAIL.*app\/write-invoice\.test\.ts/);
  expect(output).toContain(`Test Files  1 failed | ${OUR_TESTS.length} passed`);
});
