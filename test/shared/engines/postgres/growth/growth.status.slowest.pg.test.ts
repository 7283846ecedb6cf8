/** The pages that `status` touches, without tenants and with many. With `--silent=false`, it prints them. */
import { expect, it } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresOperations } from '../../../../../shared/engines/postgres/operations/operations.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { operate } from '../../../../../shared/operations/operate.ts';
import { MAX_TENANTS } from '../../../../../shared/operations/reading/ages.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { LANE } from './jobs.ts';
import { rows } from './scenes.ts';

const { url, buffersSoFar } = await countingServer();

const KEYS = `INSERT INTO inbox_keys (consumer, source, partition_key, head_sequence, head_type, tenant, next_attempt_at_utc)
  SELECT DISTINCT ON (partition_key) consumer, source, partition_key, sequence, message_type, tenant, next_attempt_at_utc
  FROM inbox_messages WHERE partition_key IS NOT NULL ORDER BY partition_key, sequence;`;
const RUNNING = `UPDATE inbox_keys SET lock_token = gen_random_uuid(), locked_until_utc = now() + interval '1 hour';`;
const delayed = { next_attempt_at_utc: "now() + interval '1 day'" };

async function buffersOf(name: string, fill: string, { analyzed = true } = {}): Promise<number> {
  const filler = connect({ url });
  await filler.query(`TRUNCATE inbox_messages, inbox_keys, relaybox_tenants; ${fill}`);
  if (analyzed) await filler.query('VACUUM ANALYZE inbox_messages, inbox_keys, relaybox_tenants');
  await filler.end();
  const before = await buffersSoFar();
  const source = connect({ url }, { max: 1 });
  const { operations } = postgresOperations({ source, leases: postgresOutboxStore(source) });
  await operate(operations, { command: 'status' }).finally(() => source.end());
  const buffers = (await buffersSoFar()) - before;
  console.info(`${name}: ${buffers} buffers`);
  return buffers;
}

// The budget is what `status` reads if it looks for neither tenants nor busy keys.
it.each([
  ['50 lanes of ten messages', 2_481, rows('inbox', 500, { lane: 'n % 50' })],
  ['a backlog', 829, rows('inbox', 12_000)],
  ['delayed jobs with keys', 12_980, rows('inbox', 12_000, { partition_key: 'n', ...delayed }) + KEYS],
  ['20 running keys', 405, rows('inbox', 200, { partition_key: 'n % 20' }) + KEYS + RUNNING],
  [
    '20 running keys that are far behind',
    8_815,
    rows('inbox', 12_000, { partition_key: 'n % 20' }) + KEYS + RUNNING,
  ],
  ['one such key', 1_724, rows('inbox', 12_000, { partition_key: "'k'" }) + KEYS + RUNNING],
])('without tenants, the cost of %s is at most a tenth above %i buffers', async (name, former, fill) => {
  expect(await buffersOf(name, fill)).toBeLessThanOrEqual(1.1 * former);
});

it('the work stops growing at a thousand tenants, also before the statistics know of them', async () => {
  const fill = (tenants: number): string => `${rows('inbox', tenants, { tenant: "'t' || n" })}
    INSERT INTO relaybox_tenants (consumer, message_type, tenant, held_until_utc)
    SELECT '', '${LANE}', 't' || n, now() + interval '1 hour' FROM generate_series(2, ${tenants}, 2) AS n;`;
  const some = await buffersOf('10,000 tenants', fill(10_000));
  const many = await buffersOf('100,000 tenants', fill(100_000), { analyzed: false });
  expect(many).toBeLessThan(1.5 * some);
  expect(many).toBeLessThan(30 * MAX_TENANTS);
});

it("a tenant's backlog costs little more than one without tenants", async () => {
  const plain = await buffersOf('20,000 jobs', rows('inbox', 20_000));
  const ofTwo = await buffersOf(
    '20,000 jobs of two tenants',
    rows('inbox', 20_000, { tenant: "'t' || n % 2" }),
  );
  expect(ofTwo).toBeLessThan(1.5 * plain);
});
