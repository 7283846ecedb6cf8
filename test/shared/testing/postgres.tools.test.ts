import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, globSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, Server } from 'node:net';
import { join } from 'node:path';
import pg from 'pg';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { startPostgres } from '../../../shared/testing/postgres.ts';
import { until } from '../../support/until.ts';
import { BINARIES, folder, project, run, startIn } from './project.ts';

const START = `const { startPostgres } = await import('./shared/testing/postgres.ts');
  await startPostgres({ durable: false });
  console.log('started');`;

/** Leaves a server running, and returns its folder. */
async function homeOfServer(cwd: string, env = {}): Promise<string> {
  const { output, temporary } = run(START, { cwd, env });
  await until(output, Boolean);
  expect(output()).toBe('started');
  return globSync(join(temporary, 'relaybox-pg-*'))[0];
}

test.each(['077', '177'])(
  'a server starts in a private folder with umask %s, and leaves nothing',
  async (umask) => {
    const [root, TMPDIR] = [project(0o700), folder(0o1777)];
    expect(await startIn(root, `process.umask('${umask}');`, { TMPDIR })).toBe('started');
    expect(statSync(root).mode & 0o777).toBe(0o700);
    expect(readdirSync(TMPDIR)).toEqual([]);
  },
);

test('a server starts with a private temporary folder, which stays private', async () => {
  const TMPDIR = folder(0o700);
  expect(await startIn('.', '', { TMPDIR })).toBe('started');
  expect(statSync(TMPDIR).mode & 0o777).toBe(0o700);
  expect(readdirSync(TMPDIR)).toEqual([]);
});

test("programs that lost their modes run in place, and the server's private folder has only its data", async () => {
  const root = project();
  for (const program of globSync(join(root, BINARIES, 'native/bin/*'))) chmodSync(program, 0o644);
  const home = await homeOfServer(root);
  expect(readdirSync(home)).toEqual(['data']);
  expect(statSync(home).mode & 0o777).toBe(0o700);
});

test('the server refuses the well-known password', async () => {
  const server = await startPostgres({ durable: false });
  onTestFinished(() => server.stop());
  const url = Object.assign(new URL(server.url), { password: 'postgres' });
  await expect(new pg.Client(url.href).connect()).rejects.toThrow('password authentication failed');
});

test('the server starts on another port if a stranger takes the free one first', async () => {
  const stranger = createServer();
  onTestFinished(() => void stranger.close());
  await new Promise((listening) => stranger.listen(0, '127.0.0.1', listening));
  const taken = stranger.address();
  using _address = vi.spyOn(Server.prototype, 'address').mockReturnValueOnce(taken);
  const server = await startPostgres({ durable: false });
  onTestFinished(() => server.stop());
  expect(Number(new URL(server.url).port)).not.toBe(taken.port);
});

test('a missing program is named', async () => {
  const root = project();
  rmSync(join(root, BINARIES, 'native/bin/initdb'));
  expect(await startIn(root)).toMatch(/^RELAYBOX_CONFIGURATION .*initdb.*install again, or pass the URL/s);
});

test.runIf(process.platform === 'linux')('a system without the loader of glibc is told so', async () => {
  const [root, TMPDIR] = [project(), folder(0o1777)];
  // Linux gives the same error for a script's missing interpreter.
  writeFileSync(join(root, BINARIES, 'native/bin/initdb'), '#!/lib/absent-loader\n');
  expect(await startIn(root, '', { TMPDIR })).toMatch(/^RELAYBOX_CONFIGURATION .*glibc.*pass the URL/s);
  expect(readdirSync(TMPDIR)).toEqual([]);
});

describe.runIf(process.getuid?.() === 0 && process.platform === 'linux')('under root', () => {
  test('without a user "postgres", the server runs as "nobody", and no user is added', async () => {
    const bin = folder(0o755);
    const script = (name, text) => writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    script('id', '[ "$2" != postgres ] && exec /usr/bin/id "$@"');
    for (const name of ['groupadd', 'useradd']) script(name, `touch '${bin}/added'`);
    const home = await homeOfServer('.', { PATH: `${bin}:${process.env['PATH']}` });
    expect(statSync(join(home, 'data')).uid).toBe(65_534);
    expect(existsSync(join(bin, 'added'))).toBe(false);
  });

  test('a user without a name is told so', async () => {
    const root = project();
    await startIn(root);
    expect(await startIn(root, 'process.setuid(54321);')).toMatch(
      /^RELAYBOX_CONFIGURATION .*54321.*\/etc\/passwd.*pass the URL/s,
    );
  });

  test('a root that may not change its user is told so', () => {
    const command = ['--bounding-set=-setuid,-setgid', process.execPath, '-e', `${START} process.exit();`];
    const { stderr } = spawnSync('setpriv', command, { encoding: 'utf8' });
    expect(stderr).toMatch(/ConfigurationError: .*may not change its user.*pass the URL/);
  });
});
