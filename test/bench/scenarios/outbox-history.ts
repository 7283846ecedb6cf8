import assert from 'node:assert/strict';
import { connect, postgresOutboxStore } from '../../../shared/engines/postgres/index.ts';
import { BATCH, poolFor } from '../contenders/backlog.ts';
import { ASCENDING_ID, fillOutbox, leaseRequest, readRequest } from '../contenders/relay.ts';
import { type Bench, ratio, type Scenario } from '../scenario.ts';

/** What a lease and a read of 100 messages cost beside published rows. Those have tiny payloads, to spare the disk. */
export const scenario: Scenario = async (bench) => {
  const history = bench.size({ smoke: 1_000, quick: 200_000, full: 10_000_000 });
  const rows = `${history.toLocaleString('en-US')} rows of history`;
  const times = await bench.compare(
    {
      title: `An outbox claim beside ${rows}`,
      unit: 'ms',
      rounds: bench.size({ smoke: 2, quick: 100, full: 300 }),
    },
    {
      'Relaybox, empty': await claimBeside(bench, 0),
      'Relaybox, with history': await claimBeside(bench, history),
    },
  );
  bench.goal(
    `Outbox claim time with ${rows}, compared with a table without history`,
    ratio(times['Relaybox, with history'], times['Relaybox, empty']),
    'at most',
    1.15,
  );
};

async function claimBeside(bench: Bench, history: number): Promise<() => Promise<number>> {
  const url = await bench.database();
  const admin = poolFor(bench, url);
  await admin.query(
    `INSERT INTO outbox_messages (id, destination, message_type, payload, created_at_utc, state, processed_at_utc)
     SELECT ${ASCENDING_ID}, 'orders', 'order.placed', '{}', now(), 2, now() FROM generate_series(1, $1::int) AS n`,
    [history],
  );
  await fillOutbox(admin, 5_000);
  await admin.query('VACUUM (ANALYZE) outbox_messages');
  await admin.query('CHECKPOINT');
  const database = connect({ url }, { max: 2 });
  bench.defer(() => database.end());
  const store = postgresOutboxStore(database);
  return async () => {
    const started = performance.now();
    const lease = await store.lease(leaseRequest);
    assert(lease);
    assert.equal((await store.read(lease, readRequest)).messages.length, BATCH);
    const ms = performance.now() - started;
    await store.release(lease);
    return ms;
  };
}
