import { SecretsManager } from '@aws-sdk/client-secrets-manager';
import { expect, onTestFinished, test } from 'vitest';
import { Cleanup } from '../../../local/cleanup.ts';
import { serveSecrets } from '../../../local/secrets/server.ts';
import { localClient } from '../../../local/stand-ins/sqs.ts';

function serve(): Promise<string> {
  const cleanup = new Cleanup();
  onTestFinished(() => cleanup.run());
  return serveSecrets(cleanup, new Map(Object.entries({ 'shop/pay': 'hush', '/mail/url': 'smtp' })));
}

test('the SDK reads a secret by its name and its ARN, and learns what is missing or not emulated', async () => {
  const client = new SecretsManager(localClient(await serve()));
  const arn = 'arn:aws:secretsmanager:eu-west-1:111122223333:secret:shop/pay';
  for (const SecretId of ['shop/pay', arn, `${arn}-Ab12Cd`])
    expect(await client.getSecretValue({ SecretId })).toMatchObject({
      Name: 'shop/pay',
      SecretString: 'hush',
    });
  await expect(client.getSecretValue({ SecretId: 'shop/pay-backup' })).rejects.toMatchObject({
    name: 'ResourceNotFoundException',
    message: expect.stringContaining('"shop/pay-backup"'),
  });
  await expect(client.listSecrets()).rejects.toThrow('only GetSecretValue and GetParameter');
});

test('a parameter is found by its name and its ARN, but not by a caller that knows only the port', async () => {
  const endpoint = await serve();
  const headers = { 'x-amz-target': 'AmazonSSM.GetParameter', connection: 'close' };
  const get = async (Name: unknown, url = endpoint) =>
    (await fetch(url, { method: 'POST', headers, body: JSON.stringify({ Name }) })).json();
  for (const name of ['/mail/url', 'arn:aws:ssm:eu-west-1:111122223333:parameter/mail/url'])
    expect(await get(name)).toMatchObject({ Parameter: { Name: '/mail/url', Value: 'smtp' } });
  expect(await get('/mail')).toMatchObject({ __type: 'ParameterNotFound' });
  expect(await get(7)).toMatchObject({ __type: 'ValidationException' });
  expect(await get('/mail/url', new URL(endpoint).origin)).toMatchObject({ __type: 'AccessDeniedException' });
});
