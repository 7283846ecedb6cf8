import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { appendFileSync, chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePort, type LocalPostgres, startPostgres } from '../../shared/testing/postgres.ts';

/** PostgreSQL refuses to run as root. */
const owner = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

const SETTINGS = [
  "listen_addresses='127.0.0.1'",
  "unix_socket_directories=''",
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
  const folder = mkdtempSync(join(tmpdir(), 'relaybox-pg-'));
  if (owner) chownSync(folder, owner.uid, owner.gid);
  const run = (program: string, ...flags: string[]) =>
    promisify(execFile)(join(programs, program), ['--pgdata=data', ...flags], { ...owner, cwd: folder });
  const password = randomUUID();
  writeFileSync(join(folder, 'password'), password);
  const login = ['--username=postgres', '--auth=scram-sha-256', '--pwfile=password'];
  await run('initdb', ...login, '--no-sync', '--encoding=UTF8', '--locale=C');
  const port = await freePort();
  appendFileSync(join(folder, 'data/postgresql.conf'), [...SETTINGS, `port=${port}`, ...settings].join('\n'));
  await run('pg_ctl', '--log=log', 'start');
  return {
    url: `postgres://postgres:${password}@127.0.0.1:${port}/postgres`,
    async stop() {
      await run('pg_ctl', 'stop');
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
