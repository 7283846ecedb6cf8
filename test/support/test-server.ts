import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePort, type LocalPostgres, startPostgres } from '../../shared/testing/postgres.ts';
import { patience } from './patience.ts';
import { until } from './until.ts';

/** PostgreSQL refuses to run as root. */
const owner = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

const SETTINGS = [
  'listen_addresses=127.0.0.1',
  'unix_socket_directories=',
  'max_connections=200',
  'fsync=off',
  'synchronous_commit=off',
];

/** Starts a server that is not durable: the embedded one, or the one whose programs are in RELAYBOX_TEST_POSTGRES_BIN. */
export function startTestServer(settings: readonly string[] = []): Promise<LocalPostgres> {
  const programs = process.env['RELAYBOX_TEST_POSTGRES_BIN'];
  return programs ? startFrom(programs, settings) : startPostgres({ durable: false, settings });
}

async function startFrom(programs: string, settings: readonly string[]): Promise<LocalPostgres> {
  const password = randomUUID();
  const folder = await initialise(programs, password);
  const port = await freePort();
  const flags = [...SETTINGS, `port=${port}`, ...settings].flatMap((setting) => ['-c', setting]);
  const server = spawn(join(programs, 'postgres'), ['-D', 'data', ...flags], { ...owner, cwd: folder });
  const ended = once(server, 'close').then(() => rmSync(folder, { recursive: true, force: true }));
  let log = '';
  server.stderr.on('data', (chunk) => {
    log += chunk;
  });
  const hasStartedOrFailed = () => log.includes('ready to accept connections') || server.exitCode !== null;
  await until(hasStartedOrFailed, Boolean, patience.hookTimeout);
  if (server.exitCode !== null) throw new Error(`PostgreSQL did not start: ${log}`);
  return {
    url: `postgres://postgres:${password}@127.0.0.1:${port}/postgres`,
    async stop() {
      server.kill('SIGINT');
      await ended;
    },
  };
}

/** Returns a new folder, with a server's files in its subfolder `data`. */
async function initialise(programs: string, password: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'relaybox-pg-'));
  if (owner) chownSync(folder, owner.uid, owner.gid);
  writeFileSync(join(folder, 'password'), password);
  const login = ['--username=postgres', '--auth=scram-sha-256', '--pwfile=password'];
  const format = ['--no-sync', '--encoding=UTF8', '--locale=C'];
  await promisify(execFile)(join(programs, 'initdb'), [...login, ...format, 'data'], {
    ...owner,
    cwd: folder,
  });
  return folder;
}
