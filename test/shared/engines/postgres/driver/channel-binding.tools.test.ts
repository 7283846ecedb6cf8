import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { TLSSocket } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import { connect } from '../../../../../shared/engines/postgres/index.ts';
import { startPostgres } from '../../../../../shared/testing/postgres.ts';
import { selfSigned } from '../../../../support/certificate.ts';
import { errorWith } from '../../../../support/errors.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { asAdmin } from '../../../../support/server.ts';
import { until } from '../../../../support/until.ts';

const { key = '', cert = '' } = selfSigned() ?? {};
const options = { ca: cert, connectTimeoutMs: LONG_MS };
const REQUIRED = '?sslmode=require&channel_binding=require';
const refusal = errorWith('RELAYBOX_CONFIGURATION', /did not offer channel binding/);

/** The server's request for a way to log in. */
function authentication(method: number, data = ''): Buffer {
  const message = Buffer.from(`R........${data}`);
  message.writeInt32BE(message.length - 1, 1);
  message.writeInt32BE(method, 5);
  return message;
}

const LOGGED_IN = Buffer.concat([authentication(0), Buffer.from('Z\0\0\0\x05I')]);

/** Starts TLS, and answers the startup message with `answer`. `heard` gives all that clients sent after that. */
async function standIn(answer: Buffer) {
  const ended: Promise<unknown>[] = [];
  let heard = '';
  const server = createServer((raw) =>
    raw.once('data', () => {
      raw.write('S');
      const socket = new TLSSocket(raw, { isServer: true, key, cert }).on('error', () => undefined);
      ended.push(new Promise((resolve) => socket.on('close', resolve)));
      socket.once('data', () => {
        socket.on('data', (data) => {
          heard += data;
          socket.destroy();
        });
        socket.write(answer);
      });
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return {
    url: `postgres://app:secret@localhost:${port}/app${REQUIRED}`,
    heard: () => Promise.all(ended).then(() => heard),
  };
}

async function ask(url: string): Promise<unknown> {
  const database = connect({ url }, options);
  return (await database.query('SELECT 1 AS one').finally(() => database.end())).rows;
}

describe.skipIf(!cert)('channel_binding=require', () => {
  test.each([
    ['the password itself', authentication(3)],
    ['its MD5 hash', authentication(5, 'salt')],
    ['SCRAM without binding', authentication(10, 'SCRAM-SHA-256\0\0')],
    ['no password', LOGGED_IN],
  ])('sends nothing to a server that asks for %s', async (_, answer) => {
    const { url, heard } = await standIn(answer);
    await expect(ask(url)).rejects.toThrow(refusal);
    expect(await heard()).toBe('');
  });

  test('also holds for the connection that would create the database', async () => {
    const { url, heard } = await standIn(authentication(3));
    const admin = postgresAdmin.connect({ url }, {}, options);
    await expect(admin.ensureDatabase('always').finally(() => admin.end())).rejects.toThrow();
    expect(await heard()).toBe('');
  });

  test.skipIf(process.platform === 'win32')('connects to a real server once that has TLS', async () => {
    const server = await startPostgres({ durable: false });
    onTestFinished(() => server.stop());
    await expect(ask(`${server.url}?channel_binding=require`)).rejects.toThrow(refusal);

    await asAdmin(server.url, async (admin) => {
      // The server accepts only a key file that its own user has to itself.
      for (const [file, pem] of Object.entries({ 'server.key': key, 'server.crt': cert })) {
        const lines = `string_to_table(${admin.escapeLiteral(pem)}, chr(10))`;
        await admin.query(`COPY (SELECT ${lines}) TO PROGRAM 'cat > ${file}'`);
      }
      await admin.query('ALTER SYSTEM SET ssl = on');
      await admin.query('SELECT pg_reload_conf()');
      await until(
        async () => (await admin.query('SHOW ssl')).rows[0].ssl,
        (ssl) => ssl === 'on',
      );
    });
    expect(await ask(server.url.replace('127.0.0.1', 'localhost') + REQUIRED)).toEqual([{ one: 1 }]);
  });
});
