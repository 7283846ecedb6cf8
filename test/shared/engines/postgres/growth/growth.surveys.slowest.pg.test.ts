/** Tables on which a survey or a lease can read far more than its answer needs. A report holds a snapshot throughout. */
import type pg from 'pg';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { OTHER_TRANSACTIONS } from '../../../../support/long-writer.ts';
import { LANE } from './jobs.ts';
import { rows } from './scenes.ts';

const { url, admin, buffersSoFar } = await countingServer();
const DEAD = 20_000;

let source: ReturnType<typeof connect>;
let report: pg.PoolClient;
beforeEach(async () => {
  await admin.query(`TRUNCATE inbox_messages, outbox_messages, outbox_leases;
    INSERT INTO outbox_leases (destination, bucket) SELECT '${LANE}', generate_series(0, 63)`);
  source = connect({ url }, { max: 1 });
  report = await admin.connect();
  await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
});
afterEach(async () => {
  report.release(true);
  await source.end();
});

async function measure<Answer>(work: () => Promise<Answer>) {
  const before = await buffersSoFar([source, admin]);
  const answer = await work();
  return { answer, buffers: (await buffersSoFar([source, admin])) - before };
}

/** The times are scattered over the table, so that each row of the index costs a page. */
const inDays = (days: number) => ({
  next_attempt_at_utc: `now() + interval '${days} days' + n * 7919 % ${DEAD} * interval '1 ms'`,
});
const request = { destination: LANE, limit: 64, leaseMs: 3_600_000 };

/** Published rows that vacuum cannot remove, below the floors that another relay has raised. One message is ready. */
async function deadRowsBelowFloors(): Promise<void> {
  await admin.query(rows('outbox', DEAD));
  await admin.query(`UPDATE outbox_leases SET floor = (SELECT max(sequence) + 1 FROM outbox_messages);
    DELETE FROM outbox_messages; ${rows('outbox', 1)}`);
  await admin.query(OTHER_TRANSACTIONS);
}

it("the inbox's survey stops at the first timer, however many cancelled ones follow", async () => {
  await admin.query(rows('inbox', DEAD, inDays(2)));
  await admin.query(`DELETE FROM inbox_messages; ${rows('inbox', 1, inDays(1))}`);
  const inbox = postgresInboxStore(source);
  const { answer, buffers } = await measure(async () => {
    await inbox.surveyTypes('', [{ messageType: LANE, onFailedKey: 'block' }]);
    return await inbox.secondsToNextDue({ consumer: '', messageType: LANE });
  });
  expect(answer / 86_400).toBeCloseTo(1, 1);
  expect(buffers).toBeLessThan(200);
});

it('a cold relay walks the dead rows below the floors once, and a warm one not at all', async () => {
  const warm = postgresOutboxStore(source);
  await warm.survey();
  await deadRowsBelowFloors();
  await admin.query(
    "UPDATE outbox_leases SET lock_token = gen_random_uuid(), locked_until_utc = now() + interval '1 h'",
  );
  const { rows: pages } = await admin.query("SELECT pg_relation_size('outbox_messages') / 8192 AS count");
  // Each bucket visits a page at most once.
  const oneWalk = Math.min(DEAD, 64 * pages[0].count);

  const ofWarm = await measure(() => warm.survey());
  const ofCold = await measure(() => postgresOutboxStore(source).survey());
  for (const { answer } of [ofWarm, ofCold]) expect(answer).toMatchObject([{ destination: LANE }]);
  expect(ofWarm.buffers).toBeLessThan(0.1 * oneWalk);
  expect(ofCold.buffers).toBeLessThan(oneWalk);
});

it('a store that leases without ever surveying starts at the floors', async () => {
  await deadRowsBelowFloors();
  const { answer, buffers } = await measure(() => postgresOutboxStore(source).lease(request));
  expect(answer.buckets).toHaveLength(1);
  expect(buffers).toBeLessThan(0.1 * DEAD);
});

it('a lease does not walk the cancelled timers of every bucket', async () => {
  const outbox = postgresOutboxStore(source);
  await outbox.survey();
  await admin.query(rows('outbox', DEAD, inDays(1)));
  await admin.query(`DELETE FROM outbox_messages; ${rows('outbox', 2_000, inDays(2))} ${rows('outbox', 1)}`);
  const { answer, buffers } = await measure(() => outbox.lease(request));
  expect(answer.buckets).toHaveLength(1);
  expect(buffers).toBeLessThan(0.1 * DEAD);
});

it.each(['without', 'with'])(
  'a relay runs on destinations with the collation "C", %s floors',
  async (floors) => {
    for (const table of ['messages', 'leases', 'lanes'])
      await admin.query(`ALTER TABLE outbox_${table} ALTER destination TYPE varchar(300) COLLATE "C"`);
    await admin.query(rows('outbox', 1) + rows('outbox', 1, { lane: '1', ...inDays(-1) }));
    if (floors === 'with') await admin.query('UPDATE outbox_leases SET floor = 0');
    const outbox = postgresOutboxStore(source);
    expect(await outbox.survey()).toMatchObject([
      { destination: LANE, state: 'ready' },
      { destination: 'lane-1', state: 'ready' },
    ]);
    expect((await outbox.lease(request)).buckets).toHaveLength(1);
  },
);
