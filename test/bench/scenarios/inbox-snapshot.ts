import pg from 'pg';
import { benchInbox } from '../contenders/inbox.ts';
import { ratio, type Scenario } from '../scenario.ts';

const FREE = 'Relaybox';
const HELD = 'Relaybox, snapshot held';

/** The inbox after 150,000 messages that a report's or a dump's snapshot keeps vacuum from removing. */
export const scenario: Scenario = async (bench) => {
  const [free, held] = [await benchInbox(bench), await benchInbox(bench)];
  const count = bench.size({ smoke: 100, quick: 1_500, full: 3_000 });
  const report = new pg.Client(held.url);
  await report.connect();
  bench.defer(() => report.end());
  await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
  // Two updates leave the same dead rows as claiming and marking them, in a fraction of the time.
  await held.fill(bench.size({ smoke: 100, quick: 150_000, full: 150_000 }));
  await held.pool.query('UPDATE inbox_messages SET state = 1');
  await held.pool.query('UPDATE inbox_messages SET state = 2, processed_at_utc = now()');
  await held.pool.query('ANALYZE inbox_messages');
  const rate =
    (inbox: typeof free, keys = 0) =>
    async () => {
      await inbox.fill(count, keys);
      return await inbox.drain(count);
    };
  for (const inbox of [free, held]) await rate(inbox)();

  const rates = await bench.compare(
    { title: 'Handling under a held snapshot', unit: 'messages/s' },
    { [FREE]: rate(free), [HELD]: rate(held) },
  );
  bench.goal(
    'Handling rate of inboxHandler while a snapshot is held, compared with the normal rate',
    ratio(rates[HELD], rates[FREE]),
    'at least',
    0.7,
  );
  const times = await bench.compare(
    { title: 'One message in a quiet inbox under a held snapshot', unit: 'ms', rounds: 21 },
    { [FREE]: free.latency, [HELD]: held.latency },
  );
  bench.goal(
    'Time to handle one message while a snapshot is held, compared with the normal time',
    ratio(times[HELD], times[FREE]),
    'at most',
    2,
  );

  // Each message rewrites its key's row, so a busy key slows down with every round.
  const keyed = await bench.compare(
    {
      title: 'Ten busy keys under a held snapshot',
      unit: 'messages/s',
      rounds: bench.size({ smoke: 1, quick: 2, full: 3 }),
    },
    { [FREE]: rate(free, 10), [HELD]: rate(held, 10) },
  );
  bench.goal(
    'Handling rate of inboxHandler on ten busy keys while a snapshot is held, compared with the normal rate',
    ratio(keyed[HELD], keyed[FREE]),
    'at least',
    0.7,
  );
};
