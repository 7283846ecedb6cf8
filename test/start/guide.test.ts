/**
 * Follows the start guide on the oldest Node that it allows, and on npm 12. By default, that npm refuses git URLs and runs
 * no package's install script.
 */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { query } from '../../local/database/database.ts';
import { freePort } from '../../shared/testing/postgres.ts';
import { npmInstall, outsideEnv, pinned, run } from '../package/outside.ts';
import { commitWorkingTree } from '../package/repository.ts';
import { editForEmulator } from '../support/emulator-steps.ts';
import { local } from '../support/local.ts';
import { oldestNode } from '../support/oldest-node.ts';

const START = 'docs/start.md';
const TESTING = 'docs/guides/test-your-handlers.md';

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'relaybox-start-')));
const shop = join(folder, 'shop');
// `local` starts this program.
process.execPath = oldestNode();
const programs = [join(folder, 'node_modules/.bin'), dirname(process.execPath), outsideEnv.PATH];
const env = { ...outsideEnv, PATH: programs.join(delimiter) };

const shell = (cwd: string, commands: string) => run(cwd, ['bash', '-e', '-c', commands], env);

/** The page's first code block that begins with this text. */
function block(page: string, beginning: string): string {
  const text = readFileSync(page, 'utf8').replaceAll('\r\n', '\n');
  const blocks = [...text.matchAll(/^```\w+\n(.*?)^```/gms)].map(([, code]) => code);
  return (
    blocks.find((code) => code.startsWith(beginning)) ?? expect.fail(`${page} has no block "${beginning}"`)
  );
}

function save(page: string, file: string, beginning = `// ${file}`): void {
  mkdirSync(dirname(join(shop, file)), { recursive: true });
  writeFileSync(join(shop, file), block(page, beginning));
}

beforeAll(async () => {
  // npx finds the CDK here, so it does not have to ask whether it may install it.
  await run(folder, [...npmInstall, '--prefix', folder, ...pinned('npm', 'aws-cdk')]);
  expect(await shell(folder, 'node --version; npm --version')).toMatch(/^v24\..*\n12\./);
  await commitWorkingTree(join(folder, 'relaybox'));

  await shell(folder, block(START, 'mkdir shop'));
  save(START, 'migrations/001_tables.sql', 'CREATE TABLE');
  for (const file of ['functions/place-order.ts', 'functions/write-invoice.ts', 'lib/shop-stack.ts'])
    save(START, file);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

it('a clone refuses this Node before it installs anything', async () => {
  const clone = join(folder, 'relaybox');
  await expect(shell(clone, 'npm ci')).rejects.toThrow(/">=26" does not match "v24/);
  expect(existsSync(join(clone, 'node_modules'))).toBe(false);
});

it('an order gets its invoice under relaybox local', async () => {
  const running = local(['--port', '0'], shop, join(shop, 'node_modules/.bin/relaybox'), env);
  const [, address] = await running.says(/((?:localhost|127\.0\.0\.1):\d+)\/invoke/);
  const [url] = await running.says(/postgres:\/\/\S+/);

  await shell(shop, block(START, 'curl').replace('localhost:3000', address));
  await expect
    .poll(() => query('postgres', url, 'SELECT * FROM public.invoices'), { timeout: 300_000, interval: 300 })
    .toEqual([{ order_id: '123' }]);
  for (const line of block(START, 'PlaceOrder ').trim().split('\n'))
    await running.says(new RegExp(line.replace(/ +/g, ' +').replace(/\w+…/, '\\S+')));

  running.child.kill('SIGINT');
  expect(await running.ended).toBe(0);
});

it("the project's first tests pass on the embedded server", async () => {
  save(TESTING, 'test/write-invoice.test.ts');
  const command = `${block(TESTING, 'npm test').trim()} --silent -- --json write-invoice`;
  expect(await shell(shop, command)).toContain('"numPassedTests":2,');
});

it('the steps for LocalStack compile, and keep the template for AWS', async () => {
  // The CDK asks for the account if it finds credentials.
  const offline = { ...env, AWS_ENDPOINT_URL: `http://127.0.0.1:${await freePort()}` };
  const template = () => run(shop, ['npx', 'cdk', 'synth'], offline);
  const before = await template();
  expect(before).toContain('StorageEncrypted: true');

  editForEmulator(shop);
  await shell(shop, 'npx tsc --noEmit');
  expect(await template()).toBe(before);
});
