import { once } from 'node:events';
import { type AddressInfo, connect as connectTcp } from 'node:net';
import { createServer } from 'node:tls';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../../../shared/engines/sqlserver/index.ts';
import { selfSigned } from '../../../../support/certificate.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { tdsServer } from '../../../../support/tds-server.ts';

const { key = '', cert = '' } = selfSigned() ?? {};

/** Connects with TDS 8, which is TLS from the first byte, and tells which requests the server got. */
async function tryLogin(host: string, options: { ca?: string } = {}) {
  vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0');
  const behind = await tdsServer();
  const server = createServer({ key, cert }, (socket) => {
    const upstream = connectTcp(behind.port, '127.0.0.1').on('error', () => socket.destroy());
    socket.on('error', () => upstream.destroy());
    socket.pipe(upstream).pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `sqlserver://sa:secret@${host}:${(server.address() as AddressInfo).port}/app?encrypt=strict`;
  const database = connect({ url }, { ...options, connectTimeoutMs: LONG_MS });
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await database.end();
    await behind.close();
    server.close();
  });
  const error = await database.query('SELECT 1').then(() => undefined, String);
  return { error, requests: behind.requests.map(({ kind }) => kind) };
}

describe.skipIf(!cert)('strict encryption under NODE_TLS_REJECT_UNAUTHORIZED=0', () => {
  test('gives an untrusted server no login, and says how to trust it', async () => {
    expect(await tryLogin('localhost')).toEqual({
      error: expect.stringMatching(/SELF_SIGNED.*--ca/),
      requests: [],
    });
  });

  test('gives no login to a server with a certificate for another name', async () => {
    expect(await tryLogin('127.0.0.1', { ca: cert })).toEqual({
      error: expect.stringContaining('ALTNAME'),
      requests: [],
    });
  });

  test('logs in to a server with the given root', async () => {
    expect(await tryLogin('localhost', { ca: cert })).toEqual({
      error: undefined,
      requests: expect.arrayContaining(['login']),
    });
  });
});
