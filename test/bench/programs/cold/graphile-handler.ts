import { runOnce } from 'graphile-worker';
import pg from 'pg';
import { graphileTask, QUIET } from '../../contenders/graphile-job.ts';
import { login } from './login.ts';

export async function handler(): Promise<void> {
  const pgPool = new pg.Pool({ ...(await login()), max: 2 });
  const orders = graphileTask(pgPool, 'once', (query, { n }) =>
    query('INSERT INTO effects (n) VALUES ($1)', [n]),
  );
  await runOnce({ ...QUIET, pgPool, taskList: { orders } });
}
