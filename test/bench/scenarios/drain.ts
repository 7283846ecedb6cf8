import { drainRate } from '../contenders/backlog.ts';
import { graphileWorker, pgBoss, rowByRow } from '../contenders/peers.ts';
import { bareLoops, relay } from '../contenders/relay.ts';
import { ratio, type Scenario } from '../scenario.ts';

/** A backlog goes to a publisher that does nothing, so this measures the database side alone. */
export const scenario: Scenario = async (bench) => {
  const messages = bench.size({ smoke: 500, quick: 15_000, full: 100_000 });
  const rates = await bench.compare(
    { title: 'Draining a backlog', unit: 'messages/s', rounds: bench.size({ smoke: 1, quick: 3, full: 3 }) },
    {
      'Relaybox, rows kept': drainRate(await relay(bench, 'keep'), messages),
      'Relaybox, rows kept, 10 keys': drainRate(await relay(bench, 'keep', { keys: 10 }), messages),
      'Relaybox, rows kept, 1,000 keys': drainRate(await relay(bench, 'keep', { keys: 1_000 }), messages),
      'Relaybox, rows kept, one key per message': drainRate(
        await relay(bench, 'keep', { keys: messages }),
        messages,
      ),
      'Relaybox, rows kept, four relays': drainRate(await relay(bench, 'keep', { relays: 4 }), messages),
      'Its statements alone, rows kept': drainRate(await relay(bench, 'keep', { run: bareLoops }), messages),
      'Relaybox, rows deleted': drainRate(await relay(bench, 'delete'), messages),
      'graphile-worker': drainRate(await graphileWorker(bench), messages),
      'pg-boss': drainRate(await pgBoss(bench), messages),
      // Its claim slows down as the backlog grows, so the smaller one favours it.
      "The .NET package's method, a tenth of the backlog": drainRate(await rowByRow(bench), messages / 10),
    },
  );
  const { 'Relaybox, rows kept': kept, 'Relaybox, rows deleted': deleted } = rates;
  bench.goal(
    "The relay's drain rate, compared with running only its SQL statements",
    ratio(kept, rates['Its statements alone, rows kept']),
    'at least',
    0.85,
  );
  bench.goal(
    "The relay's drain rate when it deletes rows, compared with graphile-worker",
    ratio(deleted, rates['graphile-worker']),
    'at least',
    1.3,
  );
  bench.goal(
    "The relay's drain rate when it deletes rows, compared with pg-boss",
    ratio(deleted, rates['pg-boss']),
    'at least',
    1.6,
  );
  for (const keys of ['10 keys', '1,000 keys', 'one key per message'] as const) {
    bench.goal(
      `Drain rate with ${keys}, compared with unkeyed messages`,
      ratio(rates[`Relaybox, rows kept, ${keys}`], kept),
      'at least',
      0.9,
    );
  }
  bench.goal(
    'Drain rate of four relays, compared with one relay',
    ratio(rates['Relaybox, rows kept, four relays'], kept),
    'at least',
    1,
  );
};
