/** What runs again and again must read little, because it shares the application's cache. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Deadline } from '../../../../../shared/core/deadline.ts';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { takeProbe } from '../../../../../shared/engines/postgres/inbox/lanes.ts';
import { secondsToNextDue } from '../../../../../shared/engines/postgres/inbox/survey.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { postgresOperations } from '../../../../../shared/engines/postgres/operations/operations.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { migrate } from '../../../../../shared/engines/postgres/schema/migrate.ts';
import { operate } from '../../../../../shared/operations/operate.ts';
import type { EngineOperations } from '../../../../../shared/operations/port/port.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { LANE } from './jobs.ts';
import { rows } from './scenes.ts';

const { url, admin, buffersSoFar } = await countingServer();
const names = postgresNames();
const tables = [names.outbox, names.inbox, names.keys, names.inboxLanes].join();

/** One connection, so that its plans and its counters are those of every call. */
let source: ReturnType<typeof connect>;
beforeEach(async () => {
  await admin.query(`TRUNCATE ${tables}`);
  source = connect({ url }, { max: 1 });
});
afterEach(async () => {
  vi.useRealTimers();
  await source.end();
});

/** What a new process starts with. */
const coldStart = (): EngineOperations => postgresOperations({ source, leases: postgresOutboxStore(source) });

async function buffersOf(work: () => Promise<unknown>): Promise<number> {
  const before = await buffersSoFar([source, admin]);
  await work();
  return (await buffersSoFar([source, admin])) - before;
}

const ended = (ago: string) => ({
  state: '2',
  processed_at_utc: `now() - interval '${ago}' + n * interval '1 ms'`,
});
const delayed = { next_attempt_at_utc: "now() + interval '1 day'" };

function waitingKeys(count: number, given: Record<string, string> = {}): string {
  return `${rows('inbox', count, { partition_key: "lpad(n::text, 6, '0')", ...given })}
    INSERT INTO inbox_keys (consumer, source, partition_key, head_sequence, head_type, next_attempt_at_utc)
    SELECT consumer, source, partition_key, sequence, message_type, next_attempt_at_utc
    FROM inbox_messages WHERE partition_key IS NOT NULL;`;
}

const lane = { consumer: '', messageType: LANE };

/** The two questions that a handler asks when its claim comes back empty. */
async function endOfWake(): Promise<void> {
  await takeProbe(source, names, lane, 0);
  await secondsToNextDue(source, names, lane);
}

it('the end of a wake is planned once for each connection', async () => {
  for (let wake = 0; wake < 10; wake++) await endOfWake();
  const plans = await source.query(
    `SELECT generic_plans::int AS generic, custom_plans::int AS custom FROM pg_prepared_statements
     WHERE statement LIKE '%inbox_lanes%'`,
  );
  expect(plans.rows).toEqual(Array(2).fill({ generic: 10, custom: 0 }));
});

const history = rows('inbox', 10_000, ended('1 day'));

it.for([
  ['were never analysed', ''],
  ['were analysed when empty', `VACUUM ANALYZE ${tables}`],
  [
    'held a few rows',
    `${rows('inbox', 2, ended('1 day'))} ${waitingKeys(1)} ANALYZE ${tables}; DELETE FROM inbox_keys; DELETE FROM inbox_messages`,
  ],
  ['held only history', `${history} ANALYZE ${tables}`],
  ['held only a backlog', `${rows('inbox', 3_000)} ANALYZE ${tables}; DELETE FROM inbox_messages`],
] as const)('a plan for the end of a wake stays cheap if the tables %s', async ([, before]) => {
  await admin.query(before);
  await admin.query(`VACUUM ${names.inboxLanes}`);
  await endOfWake();
  // The lane is unavailable, so the probe reads its bounds too.
  await admin.query(`${history} ${rows('inbox', 10_000, delayed)} ${rows('inbox', 10_000, { lane: '1' })}
    ${rows('inbox', 20_000)}
    ${waitingKeys(20_000, { next_attempt_at_utc: `CASE WHEN n % 2 = 0 THEN ${delayed.next_attempt_at_utc} END` })}
    INSERT INTO inbox_lanes (consumer, message_type, unavailable_until_utc) VALUES ('', '${LANE}', now())`);
  // The first call marks dead index entries.
  expect(await takeProbe(source, names, lane, 0)).toMatchObject({ lowest: expect.anything() });
  await endOfWake();
  expect.soft(await buffersOf(() => takeProbe(source, names, lane, 0))).toBeLessThan(40);
  // It reads up to 1,000 messages and 1,000 keys, to get past the leased ones.
  expect(await buffersOf(() => secondsToNextDue(source, names, lane))).toBeLessThan(150);
});

async function sequenceFindings(): Promise<unknown[]> {
  const answer = await operate(coldStart().operations, { command: 'doctor' });
  const findings = 'findings' in answer ? answer.findings : expect.fail();
  return findings.filter(({ check, severity }) => check === 'sequence' && severity === 'problem');
}

it('doctor reads no more of a long history than of a short one', async () => {
  const costs: number[] = [];
  for (const size of [2_000, 18_000]) {
    const wide = { ...ended('1 day'), payload: "to_json(repeat('x', 1000))" };
    await admin.query(rows('inbox', size, wide) + rows('outbox', size, wide));
    await admin.query(`VACUUM ANALYZE ${tables}`);
    costs.push(await buffersOf(sequenceFindings));
  }
  expect(costs[1]).toBeLessThan(1.5 * (costs[0] ?? 0));
});

it.for([
  ['outbox', 0],
  ['outbox', 3_000],
  ['inbox', 0],
  ['inbox', 3_000],
] as const)(
  'doctor notices a sequence of the %s that was set back %i messages ago, and migrate repairs it',
  async ([box, since]) => {
    const restart = `ALTER SEQUENCE ${names[`${box}Sequence`]} RESTART;`;
    await admin.query(`${restart} ${rows(box, 100, ended('20 days'))} ${rows(box, 5_000, ended('3 hours'))}`);
    expect(await sequenceFindings()).toEqual([]);
    await admin.query(`${restart} ${rows(box, since, ended('1 hour'))}`);
    expect(await sequenceFindings()).toHaveLength(1);
    await migrate(admin, names);
    expect(await sequenceFindings()).toEqual([]);
  },
);

it('status counts scheduled messages without reading them', async () => {
  await admin.query(rows('outbox', 10_000, delayed));
  await admin.query(`VACUUM ANALYZE ${tables}`);
  const status = () => operate(coldStart().operations, { command: 'status' });
  expect(await status()).toMatchObject({ lanes: [{ waiting: { count: 10_000 } }] });
  expect(await buffersOf(status)).toBeLessThan(2_000);
});

const KEYS = 16_500;
const repairKeys = ({ maintenance }: EngineOperations) => maintenance.repairKeys(Deadline.in(600_000));

/** A process that has been through a healthy backlog once. */
async function warmProcess(): Promise<{ warm: EngineOperations; firstPass: number }> {
  await admin.query(waitingKeys(KEYS));
  await admin.query(`VACUUM ANALYZE ${tables}`);
  // The clock stands still, so the pace does not depend on the machine.
  vi.useFakeTimers({ toFake: ['Date'] });
  const warm = coldStart();
  return { warm, firstPass: await buffersOf(() => repairKeys(warm)) };
}

const loseLastKey = () => admin.query(`DELETE FROM inbox_keys WHERE partition_key = '0${KEYS}'`);

it('a cycle checks only a part of a healthy backlog of keys, and the next cycles check the rest', async () => {
  const { warm, firstPass } = await warmProcess();
  await loseLastKey();
  expect(await buffersOf(() => repairKeys(warm))).toBeLessThan(firstPass / 2);
  expect([await repairKeys(warm), await repairKeys(warm), await repairKeys(warm)]).toEqual([0, 0, 1]);
});

it('the last key is repaired at once after a cold start, or after an hour without a cycle', async () => {
  const { warm } = await warmProcess();
  await loseLastKey();
  expect(await repairKeys(coldStart())).toBe(1);
  await loseLastKey();
  vi.setSystemTime(Date.now() + 3_600_000);
  expect(await repairKeys(warm)).toBe(1);
});

it('a cycle that finds a damaged key goes on to the last one', async () => {
  const { warm } = await warmProcess();
  await loseLastKey();
  await admin.query("DELETE FROM inbox_keys WHERE partition_key = '000001'");
  expect(await repairKeys(warm)).toBe(2);
});
