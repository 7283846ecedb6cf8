import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { postgresInbox } from '../../../shared/engines/postgres/index.ts';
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

const FEW = 200;
const MANY = 50_000;
const LIST = 100;
/** The default size of pg-boss's pool. */
const CONNECTIONS = 10;
/** A prime, so that the reads visit all lists. */
const STRIDE = 7_919;
const messageType = 'export.due';

const inbox = postgresInbox();

/** Reads some jobs of a list, and returns an answer for each. */
type Read = (ids: string[], list: string) => Promise<readonly unknown[]>;

/** How long it takes to read the status of waiting jobs, with `inbox.get` and with pg-boss. */
export const scenario: Scenario = async (bench) => {
  const few = await relaybox(bench, FEW);
  const ours = await relaybox(bench, bench.size(MANY));
  const theirs = await pgBoss(bench, bench.size(MANY));
  const one = await bench.compare(500, {
    '`inbox.get`, one id': ours.byId(1),
    '`inbox.get`, one id among only 200 jobs': few.byId(1),
    '`inbox.get`, one `jobKey`': ours.byKey(1),
    'pg-boss, `getJobById`': theirs.getJobById(1),
    'pg-boss, `findJobs` for one id': theirs.findById(1),
  });
  const list = await bench.compare(101, {
    '`inbox.get`, 100 ids': ours.byId(LIST),
    '`inbox.get`, 100 keys': ours.byKey(LIST),
    'pg-boss, 100 calls of `getJobById` at once': theirs.getJobById(LIST),
    'pg-boss, `findJobs` for 100 jobs that share a key': theirs.findByKey(LIST),
  });
  bench.record('status', { ...one, ...list });
  const single = one['`inbox.get`, one id'];
  const growth = ratio(single, one['`inbox.get`, one id among only 200 jobs']);
  bench.limit('A status among 50,000 jobs, against one among 200', growth, 'at most', 1.3);
  bench.limit(
    'The time of a status, against pg-boss',
    ratio(single, one['pg-boss, `getJobById`']),
    'at most',
    1,
  );
  const lists = ratio(list['`inbox.get`, 100 ids'], list['pg-boss, 100 calls of `getJobById` at once']);
  bench.limit('The time of 100 statuses by id, against pg-boss', lists, 'at most', 0.2);
};

function newLists(jobs: number): string[][] {
  return chunks(
    upTo(jobs).map(() => randomUUID()),
    LIST,
  );
}

/** For a number of jobs, gives a contender that reads as many from another list each time. */
function timed(lists: readonly string[][], read: Read) {
  return (jobs: number) => {
    let reads = 0;
    return () => {
      const list = (reads++ * STRIDE) % lists.length;
      const ids = lists[list]?.slice(0, jobs) ?? [];
      return elapsedMs(async () =>
        assert.equal((await read(ids, `list-${list}`)).filter(Boolean).length, jobs),
      );
    };
  };
}

/** Half of the jobs have an id, and half have a key. */
async function relaybox(bench: Bench, jobs: number) {
  const url = await bench.database();
  const client = new pg.Client(url);
  await client.connect();
  bench.defer(() => client.end());
  const lists = newLists(jobs / 2);
  const job = { messageType, payload, delaySeconds: 3_600 };
  await client.query('BEGIN');
  for (const ids of lists) {
    await inbox.add(
      client,
      ids.flatMap((id) => [
        { ...job, id },
        { ...job, jobKey: id },
      ]),
    );
  }
  await client.query('COMMIT');
  await tidy(poolFor(bench, url));
  // `get` needs a transaction, which a request has open already.
  await client.query('BEGIN READ ONLY');
  return {
    byId: timed(lists, (ids) =>
      inbox.get(
        client,
        ids.map((id) => ({ id })),
      ),
    ),
    byKey: timed(lists, (ids) =>
      inbox.get(
        client,
        ids.map((jobKey) => ({ messageType, jobKey })),
      ),
    ),
  };
}

async function pgBoss(bench: Bench, jobs: number) {
  const url = await bench.database({ empty: true });
  const boss = await startPgBoss(bench, url, CONNECTIONS);
  await boss.createQueue('exports', { partition: true });
  const lists = newLists(jobs);
  for (const [list, ids] of lists.entries()) {
    const job = { data: payload, startAfter: 3_600, singletonKey: `list-${list}` };
    await boss.insert(
      'exports',
      ids.map((id) => ({ ...job, id })),
    );
  }
  await tidy(poolFor(bench, url));
  return {
    getJobById: timed(lists, (ids) => Promise.all(ids.map((id) => boss.getJobById('exports', id)))),
    findById: timed(lists, ([id = '']) => boss.findJobs('exports', { id })),
    // Only the waiting jobs have an index on their key.
    findByKey: timed(lists, (_, key) => boss.findJobs('exports', { key, queued: true })),
  };
}
