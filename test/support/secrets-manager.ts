import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { onTestFinished, vi } from 'vitest';

/**
 * Points the AWS SDK at a Secrets Manager on loopback until the test ends. It stays silent if `secretOf` returns nothing.
 * It sends a `Response` as it is. It denies a write unless there is a `store`.
 */
export async function serveSecrets(
  secretOf: (id: string) => object | string | undefined,
  store?: (id: string, value: string) => void,
): Promise<void> {
  const server = createServer(async (request, response) => {
    const { SecretId, SecretString } = (await json(request).catch(() => ({}))) as Record<string, string>;
    if (SecretString !== undefined) {
      store?.(SecretId, SecretString);
      response.writeHead(store ? 200 : 400).end(store ? '{}' : '{"__type":"AccessDeniedException"}');
      return;
    }
    const secret = secretOf(SecretId);
    if (secret instanceof Response) response.writeHead(secret.status).end(await secret.clone().text());
    else if (secret)
      response.end(
        JSON.stringify({ SecretString: typeof secret === 'string' ? secret : JSON.stringify(secret) }),
      );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  vi.stubEnv(
    'AWS_ENDPOINT_URL_SECRETS_MANAGER',
    `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  );
  vi.stubEnv('AWS_REGION', 'us-east-1');
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  onTestFinished(() => {
    vi.unstubAllEnvs();
    server.close().closeAllConnections();
  });
}
