import { Logger, type Task } from 'graphile-worker';
import pg from 'pg';
import type { Numbered, Query } from './effects.ts';

export const QUIET = { logger: new Logger(() => () => {}), parsedCronItems: [], noHandleSignals: true };

/** Whether a job that is run again can write its row twice. */
export type Guarantee = 'once' | 'can write twice';

/** Besides the slots, one connection listens and one fetches. graphile-worker warns of a pool without error handlers. */
export function graphilePool(connectionString: string, slots: number): pg.Pool {
  const pool = new pg.Pool({ connectionString, max: slots + 2, idleTimeoutMillis: 0 });
  const ignore = () => {};
  return pool.on('error', ignore).on('connect', (client) => client.on('error', ignore));
}

export function createSeen(admin: pg.Pool): Promise<unknown> {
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
      await client.query('BEGIN');
      const text = 'INSERT INTO seen (job) VALUES ($1) ON CONFLICT DO NOTHING';
      if ((await client.query({ name: 'seen', text, values: [job.id] })).rowCount === 1) await write();
      await client.query('COMMIT');
    } finally {
      client.release();
    }
  };
}
