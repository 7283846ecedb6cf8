import { expect, it } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { postgresOperations } from '../../../../../shared/engines/postgres/operations/operations.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { type Job, relay } from './jobs.ts';
import { rows, type Scene, scenes } from './scenes.ts';

const { url, admin, buffersSoFar } = await countingServer();
const names = postgresNames();

/** Ten times the rows make an index one level deeper, and spread a page's rows over more of the table. */
const MOST = { flat: 2, linear: 15 };
/** Below this many buffers, a ratio says nothing. */
const NOISE = 100;

async function costOf(job: Job, size: number): Promise<number> {
  const before = await buffersSoFar();
  const source = connect({ url }, { max: 2 });
  const [outbox, inbox] = [postgresOutboxStore(source), postgresInboxStore(source)];
  await job({ outbox, inbox, ...postgresOperations({ source, leases: outbox }) }, size).finally(() =>
    source.end(),
  );
  return (await buffersSoFar()) - before;
}

async function play({ fill, jobs, snapshot }: Scene, size: number): Promise<number[]> {
  const filler = connect({ url });
  const { outbox, inbox, keys, leases, lanes, inboxLanes } = names;
  await filler.query(`TRUNCATE ${[outbox, inbox, keys, leases, lanes, inboxLanes]}; ${fill(size)}`);
  await filler.query(`VACUUM ANALYZE ${[outbox, inbox, keys]}`).finally(() => filler.end());
  const report = await admin.connect();
  try {
    if (snapshot) await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
    const costs: number[] = [];
    for (const [, job] of Object.values(jobs)) costs.push(await costOf(job, size));
    return costs;
  } finally {
    report.release(true);
  }
}

it.for(scenes)('cost grows no faster than the job: $name', async (scene) => {
  const [small, large] = [await play(scene, scene.size), await play(scene, 10 * scene.size)];
  for (const [at, [name, [growth]]] of Object.entries(scene.jobs).entries()) {
    const most = MOST[growth] * Math.max(NOISE, small[at] ?? 0);
    expect
      .soft(large[at], `${name} is ${growth}, and took ${small[at]} buffers at a tenth of the size`)
      .toBeLessThan(most);
  }
});

it('the queue for a connection does not grow with the number of busy destinations', async () => {
  await admin.query(`TRUNCATE ${names.outbox}; ${rows('outbox', 150, { lane: 'n - 1' })}`);
  let [queued, longest] = [0, 0];
  await costOf(async (workers, size) => {
    const lease: typeof workers.outbox.lease = (request) => {
      longest = Math.max(longest, ++queued);
      return workers.outbox.lease(request);
    };
    const settle: typeof workers.outbox.settle = (...given) =>
      workers.outbox.settle(...given).finally(() => queued--);
    await relay((all) => all, { lanes: (all) => all })(
      { ...workers, outbox: { ...workers.outbox, lease, settle } },
      size,
    );
  }, 150);
  expect(longest).toBeLessThan(20);
});
