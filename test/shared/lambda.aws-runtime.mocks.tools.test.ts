import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PutEventsCommand } from '@aws-sdk/client-eventbridge';
import { PublishCommand } from '@aws-sdk/client-sns';
import { SendMessageCommand } from '@aws-sdk/client-sqs';
import rds from 'aws-ssl-profiles';
import { expect, onTestFinished, test, vi } from 'vitest';
import { trustedCertificates } from '../../shared/engines/common/tls.ts';
import { eventBridgeClient } from '../../shared/publish/eventbridge.ts';
import { snsClient } from '../../shared/publish/sns.ts';
import { sqsClient } from '../../shared/publish/sqs.ts';

const NEW_REGION = vi.hoisted(
  () => '-----BEGIN CERTIFICATE-----\nbmV3IHJlZ2lvbg==\n-----END CERTIFICATE-----',
);

// Only Lambda has this file.
vi.mock('node:fs', async (original) => {
  const real = await original<typeof import('node:fs')>();
  const readFileSync = (path: string, encoding: 'utf8') =>
    path === '/var/runtime/ca-cert.pem' ? `${rds.ca[0]}\n${NEW_REGION}\n` : real.readFileSync(path, encoding);
  return { ...real, readFileSync };
});

test("Lambda's own roots are trusted too, each once", async () => {
  const roots = (await trustedCertificates()).map((pem) => pem.trim());
  expect(roots).toContain(NEW_REGION);
  expect(roots.filter((pem) => pem === rds.ca[0]?.trim())).toHaveLength(1);
});

test("no call to a broker passes on Lambda's loop counter", async () => {
  const seen: unknown[] = [];
  const server = createServer((request, response) => {
    seen.push(request.headers['x-amzn-trace-id']);
    response.writeHead(400).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    vi.unstubAllEnvs();
    server.close().closeAllConnections();
  });
  for (const name of ['AWS_LAMBDA_FUNCTION_NAME', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'])
    vi.stubEnv(name, 'test');
  vi.stubEnv('_X_AMZN_TRACE_ID', 'Root=1-a-b;Lineage=15:c:0;Sampled=1');
  const options = {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    region: 'us-east-1',
  };
  await Promise.allSettled([
    sqsClient(options).send(
      new SendMessageCommand({ QueueUrl: `${options.endpoint}/1/q`, MessageBody: '{}' }),
    ),
    snsClient(options).send(new PublishCommand({ Message: '{}' })),
    eventBridgeClient(options).send(new PutEventsCommand({ Entries: [] })),
  ]);
  expect(seen).toEqual(Array(3).fill('Root=1-a-b;Sampled=1'));
});
