import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { freePort } from '../../shared/testing/postgres.ts';

/** The section `[pgbouncer]`, but `connect_query` goes to the databases. */
type Settings = Readonly<Record<string, string | number>>;

export interface Pooler {
  readonly port: number;
  /** The private root that signed its certificate, which is for `localhost`. */
  readonly ca: string;
  stop(): Promise<void>;
}

export interface PlainPooler extends Omit<Pooler, 'ca'> {
  /** The URL that it was started with, through the pooler. */
  readonly url: string;
  /** Runs a command of PgBouncer's console. */
  command(text: string): Promise<void>;
  /** Changes its file, and has it read that again. */
  reload(changes: Settings): Promise<void>;
}

const environment = () => ({ PATH: `${process.env['PATH']}:/usr/sbin` });

/** The version of the `pgbouncer` on the PATH, if there is one. */
export function pgBouncerVersion(): string | undefined {
  const { stdout } = spawnSync('pgbouncer', ['--version'], { env: environment(), encoding: 'utf8' });
  return stdout?.match(/PgBouncer (\S+)/)?.[1];
}

/** True if that one has at least this version. */
export function hasPgBouncer(version: string): boolean {
  return (pgBouncerVersion() ?? '0').localeCompare(version, 'en', { numeric: true }) >= 0;
}

/**
 * Starts PgBouncer in transaction mode before the server of `url`. It accepts only TLS.
 * With `rotates`, each transaction gets another session, as in a busy pool. Otherwise it gets the latest one.
 */
export async function startPgBouncer(url: string, rotates = true): Promise<Pooler> {
  const cwd = createFolder();
  const certify = (name: string, more: string) => {
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=${name}`;
    execFileSync('openssl', `${request} -keyout ${name}.key -out ${name}.pem ${more}`.trim().split(' '), {
      cwd,
      stdio: 'pipe',
    });
  };
  certify('root', '');
  certify('server', '-CA root.pem -CAkey root.key -addext subjectAltName=DNS:localhost');
  chmodSync(join(cwd, 'server.key'), 0o644);
  const { port, stop } = await startIn(cwd, url, {
    server_round_robin: Number(rotates),
    client_tls_sslmode: 'require',
    client_tls_key_file: 'server.key',
    client_tls_cert_file: 'server.pem',
  });
  return { port, stop, ca: readFileSync(join(cwd, 'root.pem'), 'utf8') };
}

/** Starts PgBouncer in transaction mode before the server or pooler of `url`, without TLS. */
export function startPlainPgBouncer(url: string, settings: Settings = {}): Promise<PlainPooler> {
  return startIn(createFolder(), url, settings);
}

/** PgBouncer refuses to run as root, so another user may have to read it. */
function createFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'relaybox-pgbouncer-'));
  chmodSync(folder, 0o755);
  return folder;
}

function configure(cwd: string, url: string, settings: Settings): void {
  const { hostname, port, username, password } = new URL(url);
  const { connect_query: connectQuery, ...general } = settings;
  const onConnect = connectQuery ? ` connect_query='${String(connectQuery).replaceAll("'", "''")}'` : '';
  const lines = Object.entries(general).map(([name, value]) => `${name} = ${value}`);
  writeFileSync(join(cwd, 'users'), `"${username}" "${decodeURIComponent(password)}"\n`);
  writeFileSync(
    join(cwd, 'pgbouncer.ini'),
    `[databases]
* = host=${hostname} port=${port}${onConnect}
[pgbouncer]
listen_addr = 127.0.0.1
unix_socket_dir =
auth_type = scram-sha-256
auth_file = users
admin_users = ${username}
pool_mode = transaction
${lines.join('\n')}
`,
  );
}

async function startIn(cwd: string, serverUrl: string, given: Settings): Promise<PlainPooler> {
  const port = await freePort();
  const settings = { ...given, listen_port: port };
  configure(cwd, serverUrl, settings);
  const user = process.getuid?.() === 0 ? ['--user', 'nobody'] : [];
  const child = spawn('pgbouncer', [...user, 'pgbouncer.ini'], {
    cwd,
    env: environment(),
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  await new Promise((resolve, reject) => {
    let log = '';
    child.stderr.on('data', (data) => {
      log += data;
      if (log.includes('process up')) resolve(undefined);
    });
    child.on('error', reject).on('exit', () => reject(new Error(`PgBouncer did not start: ${log}`)));
  });
  const exited = once(child, 'exit');
  const url = Object.assign(new URL(serverUrl), { hostname: '127.0.0.1', port }).href;

  async function command(text: string): Promise<void> {
    const admin = new pg.Client(new URL('/pgbouncer', url).href);
    await admin.connect();
    await admin.query(text).finally(() => admin.end());
  }

  return {
    port,
    url,
    command,
    reload(changes) {
      configure(cwd, serverUrl, Object.assign(settings, changes));
      return command('RELOAD');
    },
    async stop() {
      child.kill('SIGQUIT');
      await exited;
      rmSync(cwd, { recursive: true });
    },
  };
}
