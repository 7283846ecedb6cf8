import { X509Certificate } from 'node:crypto';
import dns from 'node:dns';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect as connectTcp, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import tls, { createSecureContext, TLSSocket } from 'node:tls';
import rds from 'aws-ssl-profiles';
import { afterAll, beforeAll, beforeEach, describe, expect, inject, onTestFinished, test, vi } from 'vitest';
import { readCertificateFile } from '../../../../../shared/engines/common/certificate-file.ts';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { freePort } from '../../../../../shared/testing/postgres.ts';
import { selfSigned } from '../../../../support/certificate.ts';
import { watchWarnings } from '../../../../support/warnings.ts';

const folder = mkdtempSync(join(tmpdir(), 'relaybox-tls-'));
let ca: string;
let server: Server;
let port: number;
const sockets = new Set<Socket>();

const certificate = selfSigned();
const possible = certificate !== undefined;

/** PostgreSQL's TLS handshake, and behind it the real server without TLS. */
beforeAll(async () => {
  if (!certificate) return;
  ca = certificate.cert;
  const secureContext = createSecureContext(certificate);
  const target = new URL(inject('postgresUrl'));
  server = createServer((raw) => {
    sockets.add(raw);
    raw.on('error', () => undefined);
    raw.once('data', () => {
      raw.write('S');
      const secured = new TLSSocket(raw, { isServer: true, secureContext });
      const upstream = connectTcp(Number(target.port), target.hostname);
      sockets.add(upstream);
      secured.on('error', () => upstream.destroy());
      upstream.on('error', () => secured.destroy());
      secured.pipe(upstream).pipe(secured);
    });
  });
  port = await freePort();
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
});

afterAll(async () => {
  for (const socket of sockets) socket.destroy();
  if (server) await new Promise((resolve) => server.close(resolve));
  rmSync(folder, { recursive: true, force: true });
});

async function ask(
  host: string,
  { username, ...options }: { ca?: string; username?: string } = {},
): Promise<unknown> {
  const url = new URL(inject('postgresUrl'));
  if (username) url.username = username;
  url.hostname = host;
  url.port = String(port);
  url.searchParams.set('sslmode', 'verify-full');
  const database = connect({ url: url.href }, options);
  try {
    return (await database.query('SELECT 1 AS one')).rows;
  } finally {
    await database.end();
  }
}

describe.skipIf(!possible)('TLS', () => {
  test('a server with an untrusted certificate is refused', async () => {
    await expect(ask('localhost')).rejects.toMatchObject({ cause: { code: 'DEPTH_ZERO_SELF_SIGNED_CERT' } });
  });

  test('a server signed by the given root is trusted', async () => {
    expect(await ask('localhost', { ca })).toEqual([{ one: 1 }]);
  });

  test('an untrusted root names the option that fixes it', async () => {
    await expect(ask('localhost')).rejects.toThrow(/certificate \(DEPTH_ZERO\w+\)\. Pass .*`ca`.* --ca/);
  });

  test.each(['\\n', ' ', '\r', '\n    ', ''])('a root whose lines end in %j is trusted', async (end) => {
    const warnings = watchWarnings();
    expect(await ask('localhost', { ca: ca.replaceAll('\n', end) })).toEqual([{ one: 1 }]);
    expect(warnings()).toEqual([]);
  });

  test('a root in the binary form is trusted', async () => {
    const file = join(folder, 'root.cer');
    writeFileSync(file, new X509Certificate(ca).raw);
    expect(await ask('localhost', { ca: readCertificateFile(file) })).toEqual([{ one: 1 }]);
  });

  test('a damaged root, or a path in its place, is named', async () => {
    const warnings = watchWarnings();
    for (const wrong of [ca.replace(/\n.*\n/, '\n'), 'root.crt'])
      await expect(ask('localhost', { ca: wrong })).rejects.toThrow(/self.signed/);
    expect(warnings()).toEqual([expect.stringContaining('damaged'), expect.stringContaining('not its path')]);
  });

  test('NODE_TLS_REJECT_UNAUTHORIZED=0 does not turn the check off', async () => {
    vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0');
    onTestFinished(() => void vi.unstubAllEnvs());
    await expect(ask('localhost')).rejects.toThrow(/self.signed.*--ca/);
    await expect(ask('127.0.0.1', { ca })).rejects.toThrow('altnames');
    expect(await ask('localhost', { ca })).toEqual([{ one: 1 }]);
  });

  test('settings that need TLS are named on a connection without it', async () => {
    const warnings = watchWarnings();
    vi.stubEnv('PGSSLMODE', 'verify-full');
    onTestFinished(() => void vi.unstubAllEnvs());
    const database = connect({ url: inject('postgresUrl') }, { ca });
    await database.query('SELECT').finally(() => database.end());
    expect(warnings().join('\n')).toMatch(/--ca\) has no effect.*PGSSLMODE has no effect/s);
  });

  test('a certificate for another name is refused', async () => {
    await expect(ask('127.0.0.1', { ca })).rejects.toMatchObject({
      cause: { code: 'ERR_TLS_CERT_ALTNAME_INVALID' },
    });
  });
});

describe.skipIf(!possible)('a host that is named as on RDS', () => {
  beforeEach(() => {
    const { lookup } = dns;
    const toLoopback = (_: string, ...rest: unknown[]) => Reflect.apply(lookup, dns, ['127.0.0.1', ...rest]);
    const spy = vi.spyOn(dns, 'lookup').mockImplementation(toLoopback);
    return () => spy.mockRestore();
  });

  /** The server has two sockets for each. */
  async function handshakes(host: string, options: { ca?: string } = {}): Promise<number> {
    const before = sockets.size;
    expect(await ask(host, options)).toEqual([{ one: 1 }]);
    return (sockets.size - before) / 2;
  }

  test("takes one handshake with the application's own root", async () => {
    expect(await handshakes('own.eu-west-1.rds.invalid', { ca })).toBe(1);
  });

  test('is refused with an unknown root, or with the name of another host', async () => {
    await expect(ask('unknown.eu-west-1.rds.invalid')).rejects.toThrow(/DEPTH_ZERO_SELF_SIGNED_CERT/);
    await expect(ask('other.eu-west-2.rds.invalid', { ca })).rejects.toThrow(/does not match/);
  });

  test('does not try a refused login again with more roots', async () => {
    const before = sockets.size;
    const refused = ask('login.eu-west-1.rds.invalid', { ca, username: 'stranger' });
    await expect(refused).rejects.toThrow('stranger');
    expect((sockets.size - before) / 2).toBe(1);
  });

  test('is trusted with a stock root from outside its region, at the price of one more handshake', async () => {
    // Setting Node's roots drops the contexts that were built before.
    const dropContexts = () => tls.setDefaultCACertificates(tls.getCACertificates('default'));
    rds.ca.push(ca);
    dropContexts();
    onTestFinished(() => {
      rds.ca.pop();
      dropContexts();
    });
    expect(await handshakes('unusual.eu-west-1.rds.invalid')).toBe(2);
    expect(await handshakes('unusual.eu-west-1.rds.invalid')).toBe(1);
  });
});
