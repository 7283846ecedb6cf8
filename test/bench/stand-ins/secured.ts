import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { json } from 'node:stream/consumers';
import { createSecureContext, TLSSocket } from 'node:tls';
import type { Bench } from '../scenario.ts';

/** Relaybox chooses its roots by this name. The function must resolve it to loopback. */
const HOST = 'shop.cluster-abc.us-east-1.rds.invalid';

/**
 * What a deployed function talks to, all over TLS: the database at `url`, and stand-ins for Secrets Manager and SQS.
 * Returns the function's environment. The certificate goes into `folder`, and needs `openssl`.
 */
export async function startSecured(bench: Pick<Bench, 'defer'>, url: string, folder: string) {
  const request = `req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=bench -addext subjectAltName=IP:127.0.0.1,DNS:${HOST}`;
  execFileSync('openssl', `${request} -keyout key.pem -out cert.pem`.split(' '), {
    cwd: folder,
    stdio: 'ignore',
  });
  const identity = {
    key: readFileSync(join(folder, 'key.pem')),
    cert: readFileSync(join(folder, 'cert.pem')),
  };
  const { hostname, port, pathname, username, password } = new URL(url);

  async function listen(server: Server): Promise<number> {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    bench.defer(() => server.close());
    return (server.address() as AddressInfo).port;
  }

  const secureContext = createSecureContext(identity);
  const database = createServer((raw) => {
    // PostgreSQL's client first asks whether the server speaks TLS.
    raw.once('data', () => {
      raw.write('S');
      const secured = new TLSSocket(raw, { isServer: true, secureContext });
      pipeline(secured, connect(Number(port), hostname), secured, () => undefined);
    });
  });

  let messages = 0;
  const aws = createHttpsServer(identity, async (request, response) => {
    const { MessageBody } = (await json(request)) as { MessageBody?: string };
    if (MessageBody === undefined)
      return response.end(JSON.stringify({ SecretString: JSON.stringify({ username, password }) }));
    messages++;
    return response.end(JSON.stringify({ MessageId: '1', MD5OfMessageBody: hash('md5', MessageBody) }));
  });
  const endpoint = `https://127.0.0.1:${await listen(aws)}`;

  return {
    /** How many messages SQS has got. */
    messages: () => messages,
    environment: {
      NODE_EXTRA_CA_CERTS: join(folder, 'cert.pem'),
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: 'bench',
      AWS_SECRET_ACCESS_KEY: 'bench',
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_ENDPOINT_URL_SQS: endpoint,
      AWS_ENDPOINT_URL_SECRETS_MANAGER: endpoint,
      RELAYBOX_WAKE_QUEUE_URL: `${endpoint}/000000000000/wake`,
      RELAYBOX_DATABASE: JSON.stringify({
        host: HOST,
        port: await listen(database),
        database: pathname.slice(1),
        secretArn: 'arn:aws:secretsmanager:us-east-1:000000000000:secret:database',
      }),
    },
  };
}
