import type { Drainer } from '../contenders/backlog.ts';
import { graphileWorker, pgBoss, rowByRow } from '../contenders/peers.ts';
import { relay } from '../contenders/relay.ts';
import { median, type Scenario } from '../scenario.ts';

/** The write-ahead log that a drain writes. No checkpoint follows the fill, so the rows' pages need no full images. */
export const scenario: Scenario = async (bench) => {
  const messages = bench.size({ smoke: 500, quick: 5_000, full: 20_000 });
  const bytes =
    ({ admin, fill, drain }: Drainer) =>
    async () => {
      await fill(messages);
      await admin.query('VACUUM (ANALYZE)');
      const position = async () =>
        Number((await admin.query("SELECT pg_current_wal_insert_lsn() - '0/0' AS n")).rows[0].n);
      const before = await position();
      const drained = await drain(messages);
      return ((await position()) - before) / drained;
    };
  const written = await bench.compare(
    { title: 'Log written by a drain', unit: 'bytes per message', rounds: 1 },
    {
      'Relaybox, rows kept': bytes(await relay(bench, 'keep')),
      'Relaybox, rows deleted': bytes(await relay(bench, 'delete')),
      'graphile-worker': bytes(await graphileWorker(bench)),
      'pg-boss': bytes(await pgBoss(bench)),
      "The .NET package's method": bytes(await rowByRow(bench)),
    },
  );
  bench.goal('WAL bytes per message (keeping rows)', median(written['Relaybox, rows kept']), 'at most', 900);
  bench.goal(
    'WAL bytes per message (deleting rows)',
    median(written['Relaybox, rows deleted']),
    'at most',
    120,
  );
};
