import { Logger, type Task } from 'graphile-worker';
import pg from 'pg';
import type { Numbered, Query } from './effects.ts';

export const QUIET = { logger: new Logger(() => () => {}), parsedCronItems: [], noHandleSignals: true };

/** Whether a job that is run again can write its row twice. The tuned task sends BEGIN along with its first statement. */
export type Guarantee = 'once' | 'once, tuned' | 'can write twice';

/** Besides the slots, one connection listens and one fetches. */
export function graphilePool(connectionString: string, slots: number): pg.Pool {
  return lastingPool(connectionString, slots + 2);
}

/** It keeps its connections. graphile-worker warns of a pool without error handlers. */
export function lastingPool(connectionString: string, max: number): pg.Pool {
  const pool = new pg.Pool({ connectionString, max, idleTimeoutMillis: 0 });
  const ignore = () => {};
  return pool.on('error', ignore).on('connect', (client) => client.on('error', ignore));
}

export function createSeen(admin: pg.Pool | pg.ClientBase): Promise<unknown> {
  return admin.query('CREATE TABLE seen (job bigint PRIMARY KEY)');
}

/**
 * graphile-worker completes a job after its task, so a crash between the two repeats the task.
 * To write only once, the task needs a transaction that also records the job's id.
 */
export function graphileTask(
  pool: pg.Pool,
  guarantee: Guarantee,
  work: (query: Query, body: Numbered) => Promise<unknown>,
): Task {
  return async (body, { job }) => {
    const client = await pool.connect();
    const write = () => work((text, values) => client.query(text, values), body as Numbered);
    try {
      if (guarantee === 'can write twice') return void (await write());
      const begin = guarantee === 'once' ? beginAndRecord : beginAndRecordAtOnce;
      if (await begin(client, job.id)) await write();
      await client.query('COMMIT');
    } finally {
      client.release();
    }
  };
}

const record = (id: string) => `INSERT INTO seen (job) VALUES (${id}) ON CONFLICT DO NOTHING`;

/** Resolves to false if the job has committed before. */
async function beginAndRecord(client: pg.PoolClient, id: string): Promise<boolean> {
  await client.query('BEGIN');
  return (await client.query({ name: 'seen', text: record('$1'), values: [id] })).rowCount === 1;
}

/** The same in one round trip. A text with two statements takes no parameters. */
async function beginAndRecordAtOnce(client: pg.PoolClient, id: string): Promise<boolean> {
  const results = await client.query(`BEGIN; ${record(pg.escapeLiteral(id))}`);
  return [results].flat().at(-1)?.rowCount === 1;
}
