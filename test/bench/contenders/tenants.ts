import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { postgresInbox } from '../../../shared/engines/postgres/index.ts';
import { scheduleHeaders, scheduleType } from '../../../shared/message/schedule.ts';
import type { Speed } from '../report.ts';
import { type Bench, payload, poolFor, tidy, upTo } from '../scenario.ts';
import { checkEffects, createEffects } from './effects.ts';
import { messageType } from './handlers.ts';
import { benchInbox } from './inbox.ts';
import { startPgBoss } from './peers.ts';
import { startWorker } from './worker-process.ts';

/** Tenants with a daily schedule each, and the handler of their runs. */
export interface Tenants {
  readonly count: number;
  readonly zones: number;
  readonly batchSize: number;
}

/** Makes every schedule due, and measures until all runs are handled, or only until they are stored. */
export type RunSchedules = (options: { readonly makeOnly: boolean }) => Promise<Speed>;

/** Each tenant's pattern names this minute in its own zone, so all are due at once. */
function dueNow({ count, zones }: Tenants) {
  const now = Temporal.Now.instant();
  const names = Intl.supportedValuesOf('timeZone').slice(0, zones);
  const schedules = names.map((zone) => {
    const { minute, hour } = now.toZonedDateTimeISO(zone);
    return { zone, pattern: `${minute} ${hour} * * *` };
  });
  return upTo(count).map((n) => ({
    ...payload,
    n,
    ...(schedules[n % zones] ?? assert.fail('Too few zones')),
  }));
}

async function checkRuns(admin: pg.Pool, count: number, waitingRuns: string | undefined): Promise<void> {
  await checkEffects(admin, waitingRuns ? [] : upTo(count));
  if (waitingRuns)
    assert.equal((await admin.query(waitingRuns)).rowCount, count, 'Each tenant must have one run');
}

export async function relayboxTenants(bench: Bench, tenants: Tenants): Promise<RunSchedules> {
  const { count, batchSize } = tenants;
  const { admin, environment } = await benchInbox(bench);
  const handle = startWorker(bench, 'relaybox-schedules', { ...environment, BATCH_SIZE: String(batchSize) });
  const jobs = dueNow(tenants).map(
    (payload) => ({ messageType, jobKey: `t${payload.n}`, payload, repeat: true }) as const,
  );
  const client = await admin.connect();
  await client.query('BEGIN');
  await postgresInbox().add(client, jobs);
  await client.query('COMMIT').finally(() => client.release());
  await tidy(admin);
  // This invocation stores each tenant's time of tomorrow.
  await handle({ count });

  return async ({ makeOnly }) => {
    await admin.query('DELETE FROM inbox_messages WHERE message_type = $1 OR state = 2', [messageType]);
    await admin.query('DELETE FROM inbox_keys WHERE head_type <> $1', [scheduleType(messageType)]);
    // A paused type gets its runs, and handles none.
    const pause = 'UPDATE inbox_lanes SET paused_at_utc = $2 WHERE message_type = $1';
    const now = new Date();
    await admin.query(pause, [messageType, makeOnly ? now : null]);
    await admin.query(
      'UPDATE inbox_messages SET next_attempt_at_utc = $1, headers = headers::jsonb || $2::jsonb',
      [now, { [scheduleHeaders.scheduledAt]: now }],
    );
    await admin.query('UPDATE inbox_keys SET next_attempt_at_utc = $1', [now]);
    await tidy(admin);
    const speed = await handle({ count });
    const waitingRuns = `SELECT FROM inbox_messages WHERE message_type = '${messageType}' AND state = 0`;
    await checkRuns(admin, count, makeOnly ? waitingRuns : undefined);
    return speed;
  };
}

export async function pgBossTenants(bench: Bench, tenants: Tenants): Promise<RunSchedules> {
  const { count, batchSize } = tenants;
  const url = await bench.database({ empty: true });
  const admin = poolFor(bench, url);
  await createEffects(admin);
  const boss = await startPgBoss(bench, url, 1);
  await boss.createQueue('orders', { partition: true });
  const client = await admin.connect();
  const db = { executeSql: (text: string, values?: unknown[]) => client.query(text, values) };
  await client.query('BEGIN');
  for (const data of dueNow(tenants))
    await boss.schedule('orders', data.pattern, data, { key: `t${data.n}`, tz: data.zone, db });
  await client.query('COMMIT').finally(() => client.release());
  const handle = startWorker(bench, 'pg-boss-schedules', {
    DATABASE_URL: bench.network.to(url),
    BATCH_SIZE: String(batchSize),
  });

  return async ({ makeOnly }) => {
    await admin.query('DELETE FROM pgboss.job');
    // Its pass looks back for one minute, so it must begin within the minute that the patterns name.
    const leftMs = 60_000 - (Date.now() % 60_000);
    if (leftMs < 4_000) await sleep(leftMs);
    const patterns = dueNow({ ...tenants, count: tenants.zones }).map(({ zone, pattern }) => [zone, pattern]);
    await admin.query('UPDATE pgboss.schedule SET cron = $1::jsonb ->> timezone, sent_on = NULL', [
      Object.fromEntries(patterns),
    ]);
    await admin.query('UPDATE pgboss.version SET cron_on = NULL');
    await tidy(admin);
    const speed = await handle({ count, makeOnly });
    await checkRuns(admin, count, makeOnly ? "SELECT FROM pgboss.job WHERE name = 'orders'" : undefined);
    return speed;
  };
}
