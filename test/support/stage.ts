import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { expect, onTestFinished } from 'vitest';
import { Deadline } from '../../shared/core/deadline.ts';
import { connect } from '../../shared/engines/postgres/driver/connections.ts';
import { postgresNames } from '../../shared/engines/postgres/names.ts';
import type { Rights } from '../../shared/engines/postgres/schema/rights/access.ts';
import { folderFunction } from '../../shared/lambda/postgres/sql-folder.ts';
import { applyFolder } from '../../shared/migrations/apply/apply-folder.ts';
import { readFolder } from '../../shared/migrations/folder/read-folder.ts';
import { createEmptyDatabase, urlAs } from './database.ts';
import { LONG_MS } from './patience.ts';
import { type Files, projectFolder } from './project-folder.ts';

interface Options {
  id?: string;
  baseline?: string;
  url?: string;
  ms?: number;
  rights?: Rights;
}

/** A database for this test, on which the function of `addMigration` applies folders. */
export async function stage(before = '', create = createEmptyDatabase) {
  const db = await create();
  onTestFinished(() => db.drop());
  const sql = (text: string) => db.pool.query(text);
  await sql(before);

  /** Resolves to the files that ran. */
  async function deploy(files: Files, { id = 'Tables', baseline, url = db.url, ms = LONG_MS }: Options = {}) {
    const folder = JSON.parse(JSON.stringify({ id, baseline, files: readFolder(projectFolder(files)) }));
    const handler = folderFunction(folder, { database: { url }, tables: {} });
    return (await handler({}, { getRemainingTimeInMillis: () => ms })).ran;
  }

  return {
    ...db,
    sql,
    deploy,
    /** Resolves to the error's message. */
    fail: (files: Files, options?: Options): Promise<string> =>
      deploy(files, options).then(
        (ran) => expect.fail(`The deployment succeeded, and ran [${ran}]`),
        (error) => error.message,
      ),
    /** Deploys, and resolves to the warnings in the log, also if the deployment fails. */
    async warnings(files: Files, { id = 'Tables', baseline, url = db.url, rights }: Options = {}) {
      const lines = [];
      const logger = { info() {}, warn: (message, fields) => lines.push({ message, ...fields }) };
      const folder = { id, baseline, files: readFolder(projectFolder(files)) };
      const source = connect({ url }, { max: 3, connectTimeoutMs: LONG_MS });
      const deployment = { folder, names: postgresNames(), deadline: Deadline.in(LONG_MS), logger, rights };
      await Promise.allSettled([applyFolder(source, deployment)]);
      await source.end();
      return lines;
    },
    /** Runs the statement that an error prints. */
    obey: (message: string) => sql(message.split('\n').at(-1) ?? ''),
    value: async (text: string) => (await db.pool.query({ text, rowMode: 'array' })).rows.join(' '),
    /** Runs SQL in a transaction that stays open until you call the result. */
    async hold(text: string) {
      const client = new pg.Client(db.url).on('error', () => undefined);
      await client.connect();
      await client.query(`BEGIN; ${text}`);
      return () => client.end();
    },
    /** A new login. In `setup`, `$role` stands for it. */
    async login(setup = '', role = `login_${randomUUID().slice(0, 8)}`) {
      await sql(`CREATE ROLE ${role} LOGIN PASSWORD 'x'; ${setup.replaceAll('$role', role)}`);
      onTestFinished(async () => void (await sql(`DROP OWNED BY ${role} CASCADE; DROP ROLE ${role}`)));
      return { role, url: urlAs(db.url, role, 'x') };
    },
  };
}

/** Its first file destroys the rows if it runs again, and its second makes 50,000 of 500. */
export const SHOP = {
  '010_orders.sql':
    'DROP TABLE IF EXISTS orders;\nCREATE TABLE orders (id int PRIMARY KEY, cents int);\nINSERT INTO orders VALUES (1, 5);\n',
  '020_cents.sql': 'UPDATE orders SET cents = cents * 100;\n',
};
export const NOTE = 'ALTER TABLE orders ADD note text;\n';
export const CENTS = 'SELECT cents FROM orders';
