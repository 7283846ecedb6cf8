import { GetSecretValueCommand, SecretsManagerClient } from '@aws-sdk/client-secrets-manager';
import type pg from 'pg';

const { host, port, database, secretArn } = JSON.parse(process.env['RELAYBOX_DATABASE'] ?? '');
const secrets = new SecretsManagerClient();

/** How a function without Relaybox logs in. It trusts Node's own store, which is the cheapest way. */
export async function login(): Promise<pg.ClientConfig> {
  const { SecretString = '' } = await secrets.send(new GetSecretValueCommand({ SecretId: secretArn }));
  const { username: user, password } = JSON.parse(SecretString);
  return { host, port, database, user, password, ssl: true };
}
