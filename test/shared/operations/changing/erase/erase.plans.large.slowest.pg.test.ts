import { expect, it } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { postgresOperations } from '../../../../../shared/engines/postgres/operations/operations.ts';
import { postgresOutboxStore } from '../../../../../shared/engines/postgres/outbox/store.ts';
import type { Box } from '../../../../../shared/operations/responses/index.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { handler, inPages, laneIn, relay, type Workers } from '../../../engines/postgres/growth/jobs.ts';
import { rows } from '../../../engines/postgres/growth/scenes.ts';
import { ADDRESS, payload, signed } from './world.ts';

const { url, buffersSoFar } = await countingServer();
const names = postgresNames();

/** Erases `size` messages. Beside each batch, ten new ones of the same lane are added and must finish. */
async function buffersPerMessage(box: Box, size: number): Promise<number> {
  const ended = { id: 'gen_random_uuid()', state: '2', processed_at_utc: 'now()', payload: `'${payload}'` };
  const filler = connect({ url });
  await filler.query(`TRUNCATE ${names[box]}, ${names.leases}; ${rows(box, size, ended)}`);
  await filler.query(`VACUUM ANALYZE ${names[box]}`).finally(() => filler.end());

  const before = await buffersSoFar();
  const source = connect({ url }, { max: 3 });
  const [outbox, inbox] = [postgresOutboxStore(source), postgresInboxStore(source)];
  const workers: Workers = { outbox, inbox, ...postgresOperations({ source, leases: outbox }) };
  const traffic = async () => {
    await source.query(rows(box, 10));
    await (box === 'outbox' ? relay(() => 10) : handler(10))(workers, 10);
  };
  const { erasures } = workers.operations;
  const erase: typeof erasures.erase = async (...batch) =>
    (await Promise.all([erasures.erase(...batch), traffic()]))[0];
  const operations = { ...workers.operations, erasures: { ...erasures, erase } };
  const request = { command: 'erase', ...laneIn(box), containing: ADDRESS, ...signed };
  await inPages(request)({ ...workers, operations }, size).finally(() => source.end());
  return ((await buffersSoFar()) - before) / size;
}

it.for(['inbox', 'outbox'] as const)(
  'erasing 100,000 messages of the %s costs at most 1.5 times as much per message as 10,000, beside live traffic',
  async (box) => {
    const [small, large] = [await buffersPerMessage(box, 10_000), await buffersPerMessage(box, 100_000)];
    expect(large).toBeLessThan(1.5 * small);
  },
);
