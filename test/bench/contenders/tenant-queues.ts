import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { runMigrations } from 'graphile-worker';
import type pg from 'pg';
import { closeConnections, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { machineMs } from '../arrival.ts';
import type { HostName, Job } from '../programs/host.ts';
import { type Bench, poolFor } from '../scenario.ts';
import { createSeen, QUIET } from './graphile-job.ts';
import { messageType } from './handlers.ts';
import { inTransaction } from './hosts.ts';
import { startPgBoss } from './peers.ts';

export interface TenantJob {
  readonly tenant: string;
  readonly body: Job;
}

/** A contender's empty queue, which the producer and the host reach over the network. */
export interface TenantQueue {
  readonly admin: pg.Pool;
  readonly host: HostName;
  readonly environment: NodeJS.ProcessEnv;
  /** Adds the jobs in one transaction, and returns the time just before its COMMIT. */
  commit(jobs: readonly TenantJob[]): Promise<number>;
}

export async function relayboxQueue(bench: Bench, host: HostName): Promise<TenantQueue> {
  const direct = await bench.database();
  const environment = { RELAYBOX_DATABASE_URL: bench.network.to(direct), RELAYBOX_NOTIFY: 'true' };
  const settings = readSettings(environment);
  bench.defer(closeConnections);
  const commit: TenantQueue['commit'] = (jobs) =>
    withTransaction(
      async ({ inbox }) => {
        await inbox.add(jobs.map(({ tenant, body }) => ({ messageType, tenant, payload: body })));
        return machineMs();
      },
      { settings },
    );
  return { admin: poolFor(bench, direct), host, environment, commit };
}

/** Each tenant is a group. */
export async function pgBossQueue(bench: Bench): Promise<TenantQueue> {
  const { direct, admin, producers, environment } = await peerDatabase(bench);
  const boss = await startPgBoss(bench, direct, 1);
  await boss.createQueue('orders', { partition: true, notify: true });
  const commit = inTransaction(producers, (client, jobs: readonly TenantJob[]) =>
    boss.insert(
      'orders',
      jobs.map(({ tenant, body }) => ({ data: body, group: { id: tenant } })),
      { db: { executeSql: (text, values) => client.query(text, values) } },
    ),
  );
  return { admin, host: 'pg-boss, groups', environment, commit };
}

/** Each tenant is a named queue. */
export async function graphileQueue(bench: Bench): Promise<TenantQueue> {
  const { direct, admin, producers, environment } = await peerDatabase(bench);
  await runMigrations({ connectionString: direct, ...QUIET });
  await createSeen(admin);
  const commit = inTransaction(producers, (client, jobs: readonly TenantJob[]) =>
    client.query(
      `SELECT count(*) FROM graphile_worker.add_jobs(ARRAY(
         SELECT ('orders', job -> 'body', job ->> 'tenant', NULL, NULL, NULL, NULL, NULL)::graphile_worker.job_spec
         FROM json_array_elements($1) AS job))`,
      [JSON.stringify(jobs)],
    ),
  );
  return { admin, host: 'graphile-worker, once, tuned', environment, commit };
}

/** Each tenant is a partition of one queue. */
export async function dbosQueue(bench: Bench): Promise<TenantQueue> {
  const { direct, admin, producers, environment } = await peerDatabase(bench);
  // Its migration prints to stdout, which is reserved for the report.
  const migrate = "require('@dbos-inc/dbos-sdk').DBOS.migrate(process.argv[1])";
  await promisify(execFile)(process.execPath, ['-e', migrate, direct], { cwd: import.meta.dirname });
  const commit = inTransaction(producers, (client, jobs: readonly TenantJob[]) =>
    client.query(
      `SELECT count(dbos.enqueue_workflow('order', 'orders', ARRAY[job -> 'body'], queue_partition_key => job ->> 'tenant'))
       FROM json_array_elements($1) AS job`,
      [JSON.stringify(jobs)],
    ),
  );
  return { admin, host: 'DBOS', environment, commit };
}

async function peerDatabase(bench: Bench) {
  const direct = await bench.database({ empty: true });
  const url = bench.network.to(direct);
  return {
    direct,
    admin: poolFor(bench, direct),
    producers: poolFor(bench, url),
    environment: { RELAYBOX_DATABASE_URL: url },
  };
}
