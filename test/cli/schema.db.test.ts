import { expect, onTestFinished, test } from 'vitest';
import { cli } from '../support/cli.ts';
import { engine } from '../support/engine/engine.ts';

const usual = engine.name === 'postgres' ? 'public' : 'dbo';

async function emptyDatabase() {
  const { url, drop } = await engine.createEmpty();
  onTestFinished(drop);
  return (line: string, env = {}) => cli(line.split(' '), { RELAYBOX_DATABASE_URL: url, ...env });
}

test('commands find the only schema that has Relaybox, and migrate does not search', async () => {
  const run = await emptyDatabase();
  expect((await run('migrate --schema own')).stderr).not.toContain('Warning');

  const status = await run('status --json');
  expect(status).toMatchObject({ code: 0, stderr: 'Using the schema own.\n' });
  expect(status.json()).toMatchObject({ lanes: [] });
  expect((await run('grants --for relay')).stdout).toMatch(/own["\]]\./);
  const named = await run('status', { RELAYBOX_SCHEMA: 'absent' });
  expect(named.code).toBe(1);
  expect(named.stderr).toContain('relaybox migrate --schema absent');

  for (const command of ['migrate --check', 'migrate'])
    expect(await run(command)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/--schema own.*--start-empty/),
    });
  expect((await run('status')).stderr).toBe('Using the schema own.\n');
  expect((await run('migrate --start-empty')).code).toBe(0);
  expect((await run('migrate')).stderr).toBe('');
  expect(await run('status')).toMatchObject({ code: 0, stderr: expect.stringContaining(`Using ${usual}.`) });
});

test('a command stops if it would have to choose among several schemas', async () => {
  const run = await emptyDatabase();
  await run('migrate --schema one');
  await run('migrate --schema two');
  const choose = 'installed in the schemas one, two. Choose one with --schema.';
  for (const command of ['status', 'doctor', 'health']) {
    const { code, stdout, stderr } = await run(command);
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' });
    expect(stderr).toContain(choose);
    expect(stderr).not.toContain('migrate');
  }
  expect((await run('status --json')).json()).toMatchObject({ error: { code: 'RELAYBOX_SCHEMA' } });
  expect(await run('grants --for relay')).toMatchObject({ code: 0, stderr: expect.stringContaining(choose) });
});

test('a search of one schema names the others, and so does a mistyped schema', async () => {
  const run = await emptyDatabase();
  const erase = 'erase --all --containing jane@example.com --reason request --dry-run --schema one';
  await run('migrate --schema one');
  expect((await run(erase)).stderr).not.toContain('reads only');
  await run('migrate --schema two');
  const id = '0194b6d0-0000-7000-8000-000000000001';
  for (const line of [erase, `show ${id} --schema one`, `trace ${id} --schema one`])
    expect((await run(line)).stderr.match(/reads only the schema one\..* tables in two,/g)).toHaveLength(1);
  expect((await run('status --schema one')).stderr).toBe('');
  expect((await run('status --schema tow')).stderr).toContain('tables in one, two,');
});

test('migrate does not warn of a schema that was named', async () => {
  const run = await emptyDatabase();
  await run('migrate --schema orders');
  for (const line of [
    'migrate --check --schema billing',
    'migrate --schema billing',
    `migrate --schema ${usual}`,
  ])
    expect((await run(line)).stderr).not.toContain('Warning');
});

test('advice to migrate keeps the schema that the command named', async () => {
  const run = await emptyDatabase();
  await run('migrate --schema orders');
  const { stderr } = await run('doctor --schema orders --outbox-table absent');
  expect(stderr).toContain('--schema orders');
});

test('migrate lists its steps once, and announces only slow ones besides', async () => {
  const { stdout, stderr } = await (await emptyDatabase())('migrate');
  const announced = stderr.match(/^Applying /gm)?.length ?? 0;
  expect(stdout.match(/^applied: step /gm)?.length).toBeGreaterThan(announced);
});
