import { GetSecretValueCommand, SecretsManagerClient } from '@aws-sdk/client-secrets-manager';
import pg from 'pg';
import { PgBoss } from 'pg-boss';
import type { Numbered } from '../contenders/effects.ts';
import { NO_BACKGROUND_WORK } from '../contenders/pg-boss-options.ts';

const { host, port, database, secretArn } = JSON.parse(process.env['RELAYBOX_DATABASE'] ?? '');
const secrets = new SecretsManagerClient();

/** pg-boss in a function, on one connection. It fetches a job, and completes it in its effect's transaction. */
export async function handler(): Promise<void> {
  const { SecretString = '' } = await secrets.send(new GetSecretValueCommand({ SecretId: secretArn }));
  const { username: user, password } = JSON.parse(SecretString);
  const client = new pg.Client({ host, port, database, user, password, ssl: true });
  await client.connect();
  const db = { executeSql: (text: string, values?: unknown[]) => client.query(text, values) };
  const boss = new PgBoss({ db, migrate: false, ...NO_BACKGROUND_WORK });
  await boss.start();
  for (const { id, data } of await boss.fetch<Numbered>('orders')) {
    await client.query('BEGIN');
    await client.query('INSERT INTO effects (n) VALUES ($1)', [data.n]);
    await boss.complete('orders', id);
    await client.query('COMMIT');
  }
}
