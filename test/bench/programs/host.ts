// A long-lived worker with its default options. It loads only its own library, and tells its parent when a handler starts.
import { type Arrival, machineMs } from '../arrival.ts';
import type { Numbered } from '../contenders/effects.ts';
import { NO_BACKGROUND_WORK } from '../contenders/pg-boss-options.ts';

const connectionString = process.env['RELAYBOX_DATABASE_URL'] ?? '';

async function report(payload: unknown): Promise<void> {
  const arrival: Arrival = { atMs: machineMs(), n: (payload as Numbered).n };
  process.send?.(arrival);
}

const hosts = {
  async handler() {
    const { startHandlers } = await import('../../../shared/host/postgres.ts');
    const { inboxHandler } = await import('../../../shared/lambda/postgres/index.ts');
    const handler = inboxHandler({ messageType: 'order.placed' }, ({ payload }) => report(payload));
    await startHandlers({ handlers: [handler] });
  },
  async relay() {
    const { startRelay } = await import('../../../shared/host/postgres.ts');
    await startRelay();
  },
  async 'graphile-worker'() {
    const { Logger, run } = await import('graphile-worker');
    const logger = new Logger(() => () => {});
    await run({ connectionString, logger, parsedCronItems: [], taskList: { orders: report } });
  },
  async 'pg-boss'() {
    const { PgBoss } = await import('pg-boss');
    const boss = new PgBoss({ connectionString, useListenNotify: true, ...NO_BACKGROUND_WORK });
    await boss.start();
    await boss.work('orders', ([job]) => report(job?.data));
  },
};

export type HostName = keyof typeof hosts;

process.once('disconnect', () => process.exit());
await hosts[process.argv[2] as HostName]();
