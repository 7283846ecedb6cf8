import { execFileSync } from 'node:child_process';
import { chown, readFile, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import pg from 'pg';
import { vi } from 'vitest';
import { startTestServer } from './test-server.ts';

export const master = { username: 'master', password: 'of-the-master' };

/** A name in the server's certificate that no DNS server knows. */
export const PRIVATE_NAME = 'shop.private.invalid';

/**
 * A server with TLS, the database `app`, the role rds_iam, and a master that is no superuser. It cannot check an IAM token,
 * so it admits every member of that role. Roles belong to a whole server, so it is not the one that other tests share.
 * With `empty`, it is like a new cluster: it has no `app`, and its master may create databases.
 */
export async function startRdsLike({ forceTls = false, empty = false } = {}): Promise<{
  url: string;
  port: number;
  ca: string;
  caFile: string;
  admin: pg.Client;
  stop(): Promise<void>;
}> {
  const server = await startTestServer();
  const admin = await new pg.Client(server.url).connect();
  await admin.query(`CREATE ROLE rds_iam; CREATE ROLE master LOGIN CREATEROLE PASSWORD '${master.password}'`);
  await admin.query('CREATE DATABASE rdsadmin');
  await admin.query(empty ? 'ALTER ROLE master CREATEDB' : 'CREATE DATABASE app OWNER master');
  const [{ hba, version }] = (
    await admin.query(
      "SELECT current_setting('hba_file') AS hba, current_setting('server_version_num')::int AS version",
    )
  ).rows;
  if (version >= 160_000)
    await admin.query('GRANT rds_iam TO master WITH ADMIN TRUE, INHERIT FALSE, SET FALSE');
  const type = forceTls ? 'hostssl' : 'host';
  await writeFile(
    hba,
    `${type} app +rds_iam 127.0.0.1/32 trust\n${type} all all 127.0.0.1/32 scram-sha-256\n`,
  );
  const ca = await certificateIn(dirname(hba));
  await admin.query('ALTER SYSTEM SET ssl = on');
  await admin.query('SELECT pg_reload_conf()');
  await vi.waitUntil(async () => (await admin.query('SHOW ssl')).rows[0].ssl === 'on', 60_000);
  const caFile = join(dirname(hba), 'server.crt');
  return {
    url: server.url,
    port: admin.port,
    ca,
    caFile,
    admin,
    stop: () => admin.end().finally(() => server.stop()),
  };
}

/** Writes a self-signed certificate for loopback, under the names that the server expects. */
async function certificateIn(folder: string): Promise<string> {
  const key = '-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout server.key';
  const request = `req -x509 ${key} -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1,DNS:${PRIVATE_NAME} -out server.crt`;
  execFileSync('openssl', request.split(' '), { cwd: folder, stdio: 'ignore' });
  const { uid, gid } = await stat(folder);
  await chown(join(folder, 'server.key'), uid, gid);
  return await readFile(join(folder, 'server.crt'), 'utf8');
}
