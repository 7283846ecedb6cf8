import pg from 'pg';
import { PgBoss } from 'pg-boss';
import { NO_BACKGROUND_WORK } from '../../contenders/pg-boss-options.ts';
import { login } from './login.ts';

/** pg-boss on one connection, so that its statements join that connection's transaction. */
export async function connectBoss(): Promise<{ client: pg.Client; boss: PgBoss }> {
  const client = new pg.Client(await login());
  await client.connect();
  const db = { executeSql: (text: string, values?: unknown[]) => client.query(text, values) };
  const boss = new PgBoss({ db, migrate: false, ...NO_BACKGROUND_WORK });
  await boss.start();
  return { client, boss };
}
