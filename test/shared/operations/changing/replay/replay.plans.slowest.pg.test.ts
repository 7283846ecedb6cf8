import { expect, it } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { postgresOperations } from '../../../../../shared/engines/postgres/operations/operations.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import { operate, type Responses } from '../../../../../shared/operations/operate.ts';
import type { Box } from '../../../../../shared/operations/responses/index.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';
import { handler, LANE, relay, type Workers } from '../../../engines/postgres/growth/jobs.ts';
import { rows } from '../../../engines/postgres/growth/scenes.ts';

const { url, buffersSoFar } = await countingServer();

/** Two thirds have a key, which they share with one other message. They have finished in the reverse order. */
async function fill(box: Box, size: number): Promise<void> {
  const source = connect({ url });
  const columns = {
    lane: '1',
    state: '2',
    processed_at_utc: "now() - n * interval '1 ms'",
    partition_key: `CASE WHEN n % 3 > 0 THEN n / 3 END`,
  };
  await source.query(`TRUNCATE outbox_messages, inbox_messages, inbox_keys; ${rows(box, size, columns)}`);
  await source.query('VACUUM ANALYZE').finally(() => source.end());
}

/** One new message in another lane, from its insert to its end. */
async function liveMessage(box: Box, workers: Workers, query: (sql: string) => Promise<unknown>) {
  if (box === 'outbox') await query(rows(box, 1, { partition_key: "'live'" }));
  else await workers.inbox.ingest([inboxRow({ messageType: LANE, partitionKey: 'live' })]);
  await (box === 'outbox' ? relay(() => 1) : handler(1))(workers, 1);
}

/** The preview and the change, as the command line sends them, with a live message beside each page of the change. */
async function buffersPerMessage(box: Box, size: number): Promise<number> {
  await fill(box, size);
  const before = await buffersSoFar();
  const source = connect({ url }, { max: 4 });
  const [outbox, inbox] = [postgresOutboxStore(source), postgresInboxStore(source)];
  const workers = { outbox, inbox, ...postgresOperations({ source, leases: outbox }) };
  const lane = box === 'outbox' ? { destination: 'lane-1' } : { messageType: 'lane-1' };
  for (const dryRun of [true, false]) {
    let changed = 0;
    for (let after: string | null | undefined; after !== null;) {
      const request = { command: 'replay', all: true, ...lane, by: 'ann', reason: 'a bug', dryRun, after };
      const live = dryRun || liveMessage(box, workers, (sql) => source.query(sql));
      const [page] = await Promise.all([
        operate(workers.operations, request) as Promise<Responses['replay']>,
        live,
      ]);
      changed += page.changed.length;
      after = page.next;
    }
    expect(changed).toBe(size);
  }
  await source.end();
  return ((await buffersSoFar()) - before) / size;
}

it.for(['inbox', 'outbox'] as const)(
  'a replay of 100,000 messages in the %s costs at most 1.5 times as much per message as one of 10,000',
  async (box) => {
    const [small, large] = [await buffersPerMessage(box, 10_000), await buffersPerMessage(box, 100_000)];
    expect(large, `${small} buffers per message at 10,000`).toBeLessThanOrEqual(1.5 * small);
  },
);
