import { expect, it } from 'vitest';
import { Deadline } from '../../../../../shared/core/deadline.ts';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import { operate } from '../../../../../shared/operations/operate.ts';
import type { Operations } from '../../../../../shared/operations/port/port.ts';
import { TrafficRecorder } from '../../../../../shared/operations/traffic/recorder.ts';
import { countingServer } from '../../../../support/buffers.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { rows } from './scenes.ts';

const { url, admin, buffersSoFar } = await countingServer();

async function costOf(work: (operations: Operations) => Promise<unknown>): Promise<number> {
  const before = await buffersSoFar();
  const { operations, end } = postgresAdmin.connect({ url }, {}, {});
  await work(operations).finally(end);
  return (await buffersSoFar()) - before;
}

function record(operations: Operations): Promise<void> {
  const recorder = new TrafficRecorder(operations, { deployment: '', outboxDays: 7, inboxDays: 30 });
  return recorder.record([], Deadline.in(LONG_MS), { warn: (_, why) => expect.fail(JSON.stringify(why)) });
}

async function costsWith(size: number) {
  const ended = { state: '2', processed_at_utc: "now() - (1 + n % 20) * interval '1 minute'" };
  const filler = postgresAdmin.connect({ url }, {}, {});
  await filler
    .run(
      `TRUNCATE outbox_messages, inbox_messages, relaybox_traffic; ${rows('outbox', size, ended)} ${rows('inbox', size, ended)}`,
    )
    .finally(filler.end);
  await costOf(record);
  return {
    chart: await costOf((operations) => operate(operations, { command: 'traffic' })),
    cycle: await costOf(record),
  };
}

it('a chart and a cycle cost no more with ten times the counted messages', async () => {
  await admin.query("UPDATE relaybox_schema_version SET applied_at_utc = now() - interval '1 hour'");
  const [small, large] = [await costsWith(5000), await costsWith(50_000)];
  expect(large.chart).toBeLessThan(2 * small.chart);
  expect(large.cycle).toBeLessThan(2 * small.cycle);
});
