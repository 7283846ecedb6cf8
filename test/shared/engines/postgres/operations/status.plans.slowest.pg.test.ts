import { expect, it, onTestFinished } from 'vitest';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { inboxLanes } from '../../../../../shared/engines/postgres/operations/inbox-status.ts';
import { strandedKeys } from '../../../../../shared/engines/postgres/operations/maintenance.ts';
import {
  outboxLanes,
  outboxStatus,
} from '../../../../../shared/engines/postgres/operations/outbox-status.ts';
import { runnerOn } from '../../../../../shared/engines/postgres/operations/runner.ts';
import { inboxQuestions } from '../../../../../shared/engines/postgres/operations/status.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const history = 200_000;
const { admin: pool } = await countingServer();
const tables = postgresNames();

interface PlanNode {
  readonly [name: string]: unknown;
  readonly Plans?: readonly PlanNode[];
}

function nodes(plan: PlanNode): readonly PlanNode[] {
  return [plan, ...(plan.Plans ?? []).flatMap(nodes)];
}

async function planOf(text: string, values: readonly unknown[]): Promise<PlanNode> {
  const client = await pool.connect();
  try {
    await client.query('BEGIN; SET LOCAL enable_seqscan = off');
    const { rows } = await client.query(`EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ${text}`, [...values]);
    return rows[0]['QUERY PLAN'][0].Plan;
  } finally {
    await client.query('ROLLBACK');
    client.release();
  }
}

it('status reads partial indexes only: 200,000 rows of history cost no page', async () => {
  await pool.query(
    `INSERT INTO outbox_messages (id, destination, message_type, payload, created_at_utc, state, processed_at_utc)
     SELECT gen_random_uuid(), 'orders', 'order.placed', '{}', now(), CASE WHEN n < 9 THEN 0 ELSE 2 END, CASE WHEN n < 9 THEN NULL ELSE now() END
     FROM generate_series(1, ${history}) AS n`,
  );
  await pool.query(
    `INSERT INTO inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc, state, processed_at_utc)
     SELECT gen_random_uuid(), 'shop', 'm' || n, 'order.placed', '{}', now(), CASE WHEN n < 9 THEN 0 ELSE 2 END, CASE WHEN n < 9 THEN NULL ELSE now() END
     FROM generate_series(1, ${history}) AS n`,
  );
  await pool.query('VACUUM ANALYZE outbox_messages, inbox_messages');
  const lanes = {
    consumers: ['', '', 'emails'],
    messageTypes: ['order.placed', 'order.cancelled', 'order.placed'],
    backlogRows: 10_001,
  };
  for (const { text, values = [] } of [
    outboxLanes(tables, { limit: 500 }),
    outboxStatus(tables, { destinations: ['orders', 'events'] }),
    inboxLanes(tables, { limit: 500 }),
    ...Object.values(inboxQuestions).map((question) => question(tables, lanes)),
  ]) {
    const plan = await planOf(text, values);
    const big = nodes(plan).filter((node) =>
      ['outbox_messages', 'inbox_messages'].includes(String(node['Relation Name'])),
    );
    expect(big.filter((node) => node['Node Type'] === 'Seq Scan')).toEqual([]);
    const used = big.map((node) => String(node['Index Name']));
    expect(used.filter((name) => /_(pkey|ended|identity)$/.test(name))).toEqual([]);
    expect(Number(plan['Shared Hit Blocks']) + Number(plan['Shared Read Blocks'])).toBeLessThan(1000);
  }
});

it('status looks up a waiting job once for its reason, and once for the jobs behind it', async () => {
  const [types, each] = [12, 1000];
  await pool.query(
    `WITH jobs AS (
       INSERT INTO inbox_messages (id, source, external_message_id, message_type, partition_key, payload, created_at_utc, next_attempt_at_utc)
       SELECT gen_random_uuid(), 'relaybox-job:job.' || n % ${types}, n, 'job.' || n % ${types}, n, '{}', now(), now() + interval '1 day'
       FROM generate_series(1, ${types * each}) AS n RETURNING *
     )
     INSERT INTO inbox_keys (consumer, source, partition_key, head_sequence, head_type, next_attempt_at_utc)
     SELECT consumer, source, partition_key, sequence, message_type, next_attempt_at_utc FROM jobs`,
  );
  await pool.query('ANALYZE inbox_messages, inbox_keys');
  const messageTypes = Array.from({ length: types }, (_, n) => `job.${n}`);
  const lanes = { consumers: messageTypes.map(() => ''), messageTypes, backlogRows: 10_001 };
  const statements = Object.values(inboxQuestions).map((question) => question(tables, lanes));
  const plans = await Promise.all(statements.map(({ text, values = [] }) => planOf(text, values)));
  const scans = plans.flatMap(nodes).filter((node) => 'Relation Name' in node);
  const lookups = scans.reduce((sum, node) => sum + Number(node['Actual Loops']), 0);
  expect(lookups / (types * each)).toBeCloseTo(2, 1);
});

it('loose scans stay one probe per step while the statistics know nothing of a flood', async () => {
  const fresh = await createMigratedDatabase();
  onTestFinished(() => fresh.drop());
  await fresh.pool.query(
    `INSERT INTO inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc, partition_key)
     SELECT gen_random_uuid(), 'shop', n, n, '{}', now(), CASE WHEN n > 500 THEN n END FROM generate_series(1, 2500) AS n`,
  );
  for (const { text, values } of [
    inboxLanes(tables, { limit: 500 }),
    strandedKeys(tables, { consumer: '', source: '', partitionKey: '' }),
  ]) {
    const rows = await runnerOn(fresh.pool, tables).probe({
      text: `EXPLAIN (ANALYZE, FORMAT JSON) ${text}`,
      values,
    });
    const plans = rows.flatMap((row) => row.raw('QUERY PLAN') as { Plan: PlanNode }[]);
    const read = plans
      .flatMap(({ Plan }) => nodes(Plan))
      .map((node) => Number(node['Actual Rows']) * Number(node['Actual Loops']));
    expect(Math.max(...read)).toBeLessThan(5000);
  }
});
