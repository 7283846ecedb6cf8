/** The pages that a claim among tenants touches. With `--silent=false`, it prints the figures of `shared/inbox/README.md`. */
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { claimRequest } from '../../../../support/inbox-rows.ts';
import { LANE } from './jobs.ts';
import { rows } from './scenes.ts';

const { url, admin, buffersSoFar } = await countingServer();
const request = claimRequest({ messageType: LANE, leaseMs: 3_600_000 });

let source: ReturnType<typeof connect>;
let inbox: ReturnType<typeof postgresInboxStore>;
beforeEach(async () => {
  await admin.query('TRUNCATE inbox_messages, inbox_keys, relaybox_tenants');
  source = connect({ url }, { max: 1 });
  inbox = postgresInboxStore(source);
  // The statements are planned while the tables are almost empty.
  await admin.query(`${jobs(1, 1)} ${keyedJobs(1, 1)}`);
  await inbox.claim(request);
  await admin.query('TRUNCATE inbox_messages, inbox_keys');
});
afterEach(() => source.end());

const jobs = (count: number, tenants: number, more = {}) =>
  rows('inbox', count, { tenant: `'t' || n % ${tenants}`, ...more });

function keyedJobs(count: number, tenants: number): string {
  return `${jobs(count, tenants, { partition_key: 'gen_random_uuid()' })}
    INSERT INTO inbox_keys (consumer, source, partition_key, head_sequence, head_type, tenant)
    SELECT consumer, source, partition_key, sequence, message_type, tenant FROM inbox_messages
    WHERE partition_key IS NOT NULL ON CONFLICT DO NOTHING;`;
}

const holds = (
  tenants: number,
) => `INSERT INTO relaybox_tenants (consumer, message_type, tenant, held_until_utc)
  SELECT '', '${LANE}', 't' || n, now() + interval '1 hour' FROM generate_series(0, ${tenants - 1}) AS n;`;

async function measure<Answer>(name: string, work: () => Promise<Answer>) {
  const before = await buffersSoFar([source, admin]);
  const answer = await work();
  const buffers = (await buffersSoFar([source, admin])) - before;
  console.info(`${name}: ${buffers} buffers`);
  return { answer, buffers };
}

/** The pages of one claim, which must take this many messages. */
async function claimOf(count: number, name: string, fields = {}): Promise<number> {
  const { answer, buffers } = await measure(name, () => inbox.claim({ ...request, ...fields }));
  expect(answer.messages).toHaveLength(count);
  return buffers;
}

it.each([
  ['rows', 1, jobs, 700],
  ['rows', 10_000, jobs, 1_500],
  ['rows', 100_000, jobs, 1_500],
  ['keys', 10_000, keyedJobs, 2_500],
])('a claim of %s of %i tenants does not grow with the backlog', async (kind, tenants, fill, most) => {
  const size = Math.max(tenants, 10_000);
  await admin.query(fill(size, tenants));
  const small = await claimOf(50, `${kind}, ${tenants} tenants, ${size} jobs`);
  await admin.query(fill(2 * size, tenants));
  const large = await claimOf(50, `${kind}, ${tenants} tenants, ${3 * size} jobs`);
  expect(small).toBeLessThan(most);
  expect(large).toBeLessThan(1.25 * small);
});

it('future jobs cost a few due ones nothing, and cost many their index pages', async () => {
  await admin.query(jobs(100_000, 100_000, { next_attempt_at_utc: "now() + interval '1 day'" }) + jobs(1, 1));
  expect(await claimOf(1, 'one job beside 100,000 future ones')).toBeLessThan(300);
  await admin.query(jobs(100, 1));
  expect(await claimOf(50, 'a backlog beside 100,000 future jobs')).toBeLessThan(3_000);
});

it("a held or capped tenant's backlog costs nothing", async () => {
  await admin.query(jobs(50_000, 1) + holds(1) + rows('inbox', 1, { tenant: "'quiet'" }));
  expect(await claimOf(1, 'one job beside 50,000 held ones')).toBeLessThan(300);
  const survey = await measure('the next due time beside them', () => inbox.secondsToNextDue(request));
  expect(survey.answer).toBeGreaterThan(1_000);
  expect(survey.buffers).toBeLessThan(300);

  await admin.query('TRUNCATE relaybox_tenants');
  const capped = { tenants: { maxPerTenant: 2 } };
  await claimOf(2, 'two jobs under a cap', capped);
  expect(await claimOf(0, 'a tenant at its cap', capped)).toBeLessThan(300);
});

it('each held tenant with a due job costs an idle claim a few pages', async () => {
  await admin.query(jobs(5_000, 5_000) + holds(5_000));
  expect(await claimOf(0, 'an idle claim beside 5,000 held tenants')).toBeLessThan(5_000 * 10);
});

it('under an old snapshot, a walk passes each finished entry once', async () => {
  await admin.query(jobs(25_000, 25_000));
  const report = await admin.connect();
  onTestFinished(() => report.release(true));
  await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
  await admin.query(`UPDATE inbox_messages SET state = 2, processed_at_utc = now(); ${jobs(5_000, 10)}`);
  expect(await claimOf(50, 'the first claim after 25,000 finished tenants')).toBeLessThan(2 * 25_000);
  const { buffers } = await measure('50 further claims', async () => {
    for (let n = 0; n < 50; n++) await inbox.claim(request);
  });
  expect(buffers).toBeLessThan(50 * 2 * 25_000);
});
