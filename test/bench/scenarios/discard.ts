import assert from 'node:assert/strict';
import { postgresAdmin } from '../../../shared/engines/postgres/admin.ts';
import { postgresInbox } from '../../../shared/engines/postgres/index.ts';
import { operate, type Responses } from '../../../shared/operations/operate.ts';
import { pagesOf } from '../../../shared/operations/requests/pages.ts';
import { startPgBoss } from '../contenders/peers.ts';
import {
  type Bench,
  chunks,
  elapsedMs,
  payload,
  poolFor,
  ratio,
  type Scenario,
  tidy,
  upTo,
} from '../scenario.ts';

const FEW = 10_000;
const MANY = 100_000;
const KEYS = 200;
const PAGE = 1_000;
const QUEUE = 'welcomes';
const messageType = 'welcome.due';

/** How long an operator waits for the discard of a keyed backlog. */
export const scenario: Scenario = async (bench) => {
  const times = await bench.compare(3, {
    'Relaybox, a backlog of 10,000': () => relaybox(bench, bench.size(FEW)),
    'Relaybox, a backlog of 100,000': () => relaybox(bench, bench.size(MANY)),
    'pg-boss, a backlog of 100,000': () => pgBoss(bench, bench.size(MANY)),
  });
  bench.record('discard', times);
  const growth = ratio(times['Relaybox, a backlog of 100,000'], times['Relaybox, a backlog of 10,000']);
  bench.limit('The time to discard one of 100,000 messages, against one of 10,000', growth, 'at most', 1.5);
};

async function relaybox(bench: Bench, count: number): Promise<number> {
  const url = await bench.database();
  const admin = poolFor(bench, url);
  const client = await admin.connect();
  for (const numbers of chunks(upTo(count), PAGE)) {
    const jobs = numbers.map((n) => ({ messageType, partitionKey: `tenant-${n % KEYS}`, payload }));
    await client.query('BEGIN');
    await postgresInbox().add(client, jobs);
    await client.query('COMMIT');
  }
  client.release();
  await tidy(admin);
  const database = postgresAdmin.connect({ url }, {}, { max: 3 });
  bench.defer(() => database.end());
  const request = { command: 'discard', all: true, messageType, state: 'pending', by: 'ada', reason: 'junk' };
  const ask = (after: string | undefined) =>
    operate(database.operations, { ...request, limit: PAGE, after }) as Promise<Responses['discard']>;
  let discarded = 0;
  const ms = await elapsedMs(async () => {
    for await (const { changed } of pagesOf(ask)) discarded += changed.length;
  });
  assert.equal(discarded, count);
  return (ms * 1000) / count;
}

async function pgBoss(bench: Bench, count: number): Promise<number> {
  const url = await bench.database({ empty: true });
  const admin = poolFor(bench, url);
  const boss = await startPgBoss(bench, url, 3);
  await boss.createQueue(QUEUE, { partition: true });
  for (const numbers of chunks(upTo(count), PAGE))
    await boss.insert(
      QUEUE,
      numbers.map((n) => ({ data: payload, singletonKey: `tenant-${n % KEYS}` })),
    );
  await tidy(admin);
  const ms = await elapsedMs(async () => {
    const { rows } = await admin.query("SELECT id FROM pgboss.job WHERE name = $1 AND state = 'created'", [
      QUEUE,
    ]);
    for (const page of chunks(rows, PAGE))
      await boss.cancel(
        QUEUE,
        page.map(({ id }) => id),
      );
  });
  const { rowCount } = await admin.query("SELECT FROM pgboss.job WHERE state = 'cancelled'");
  assert.equal(rowCount, count);
  return (ms * 1000) / count;
}
