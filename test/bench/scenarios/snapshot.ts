import { drainRate } from '../contenders/backlog.ts';
import { fillOutbox, relay } from '../contenders/relay.ts';
import { elapsedMs, median, ratio, type Scenario } from '../scenario.ts';

const FREE = 'Relaybox';
const HELD = 'Relaybox, snapshot held';

/** A long report or a dump holds a snapshot, so PostgreSQL can't clean up the rows that the relay publishes. */
export const scenario: Scenario = async (bench) => {
  const messages = bench.size({ smoke: 1_500, quick: 30_000, full: 150_000 });
  const [free, held] = [await relay(bench, 'keep'), await relay(bench, 'keep')];
  const report = await held.admin.connect();
  bench.defer(() => report.release(true));
  const fill = async (): Promise<void> => {
    await report.query('ROLLBACK');
    await held.fill(messages);
    await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
  };
  const rates = await bench.compare(
    { title: 'Draining while a report runs', unit: 'messages/s' },
    { [FREE]: drainRate(free, messages), [HELD]: drainRate({ ...held, fill }, messages) },
  );
  bench.goal(
    'Drain rate while a snapshot is held, compared with the normal rate',
    ratio(rates[HELD], rates[FREE]),
    'at least',
    0.7,
  );

  const oneMessage =
    ({ admin, drain }: typeof free) =>
    async () => {
      const times: number[] = [];
      while (times.length < 15) {
        await fillOutbox(admin, 1);
        times.push(await elapsedMs(() => drain(1)));
      }
      return median(times);
    };
  const times = await bench.compare(
    { title: 'One message after that drain', unit: 'ms' },
    { [FREE]: oneMessage(free), [HELD]: oneMessage(held) },
  );
  bench.goal(
    'Time to publish one message while a snapshot is held, compared with the normal time',
    ratio(times[HELD], times[FREE]),
    'at most',
    2,
  );
};
