import type pg from 'pg';
import { inParallel } from '../../../shared/core/parallel.ts';
import { sqsConsumer } from '../../../shared/lambda/postgres/index.ts';
import { newId } from '../../../shared/message/id.ts';
import { checkEffects, type Numbered, statementPerMessage } from '../contenders/effects.ts';
import { CONNECTIONS, singleHandler } from '../contenders/handlers.ts';
import { assertAccepted, benchInbox, records } from '../contenders/inbox.ts';
import { type Bench, chunks, median, perSecond, poolFor, type Scenario, upTo } from '../scenario.ts';

/** One transaction per message: its round trips, and its rate. */
export const scenario: Scenario = async (bench) => {
  const count = bench.size(1_500);
  const { admin, environment, settings, rateOf } = await benchInbox(bench);
  const trips: Record<string, number[]> = {};
  async function counted<Result>(name: string, work: () => Promise<Result>): Promise<Result> {
    const before = bench.network.trips();
    const result = await work();
    trips[name] = [...(trips[name] ?? []), (bench.network.trips() - before) / count];
    return result;
  }
  const contender = (name: string, work: () => Promise<unknown>) => ({
    [name]: async () => {
      const rate = await counted(name, () => perSecond(count, work));
      await checkEffects(admin, upTo(count));
      return rate;
    },
  });

  const handler = singleHandler({ settings });
  const consumer = sqsConsumer({ settings, parallelism: CONNECTIONS }, async ({ payload }, { tx }) => {
    await statementPerMessage((text, values) => tx.query(text, values), [(payload as Numbered).n]);
  });
  const pool = poolFor(bench, environment.RELAYBOX_DATABASE_URL);

  await admin.query('CREATE TABLE seen (id uuid PRIMARY KEY)');
  const plain = (deduplicate: boolean) =>
    inParallel(upTo(count), CONNECTIONS, async (n) => {
      const client = await pool.connect();
      await client.query('BEGIN');
      if (!deduplicate || (await isNew(client, newId())))
        await statementPerMessage((text, values) => client.query(text, values), [n]);
      await client.query('COMMIT');
      client.release();
    });

  const rates = await bench.compare(3, {
    '`inboxHandler`': await rateOf((event) => counted('`inboxHandler`', () => handler(event)), count),
    ...contender('`sqsConsumer`, 100 records an invocation', async () => {
      for (const Records of chunks(records(count), 100)) assertAccepted(await consumer({ Records }));
    }),
    ...contender('Plain transactions, with a deduplicating insert', () => plain(true)),
    ...contender('Plain transactions, without deduplication', () => plain(false)),
  });
  // The handler's first count is from its warm-up.
  trips['`inboxHandler`']?.shift();
  bench.record('handling', rates);
  bench.record('trips', trips);
  bench.goal(
    'Round trips per message of `inboxHandler`',
    median(trips['`inboxHandler`'] ?? []),
    'at most',
    3.2,
  );
  await busyKeys(bench);
};

/** The least that a consumer must do to recognise a duplicate. */
async function isNew(client: pg.PoolClient, id: string): Promise<boolean> {
  const { rowCount } = await client.query('INSERT INTO seen (id) VALUES ($1) ON CONFLICT DO NOTHING', [id]);
  return rowCount === 1;
}

/** One long round, because the snapshot's cost grows with each message of a key. */
async function busyKeys(bench: Bench): Promise<void> {
  const contender = async ({ snapshot = false }) => {
    const { settings, rateOf, holdSnapshot } = await benchInbox(bench);
    if (snapshot) await holdSnapshot();
    return await rateOf(singleHandler({ settings }), bench.size(4_000), { keys: 10 });
  };
  const rates = await bench.compare(1, {
    '`inboxHandler`, ten busy keys': await contender({}),
    '`inboxHandler`, ten busy keys, held snapshot': await contender({ snapshot: true }),
  });
  bench.record('handling', rates);
}
