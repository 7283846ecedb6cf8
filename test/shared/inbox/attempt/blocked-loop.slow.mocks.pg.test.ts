import { performance } from 'node:perf_hooks';
import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { sqsEvent } from '../../../../shared/testing/events.ts';
import { createMigratedDatabase } from '../../../support/migrated.ts';
import { LONG_MS } from '../../../support/patience.ts';
import { until } from '../../../support/until.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const db = await createMigratedDatabase();
afterAll(() => db.drop());
afterEach(() => vi.resetModules());

const context = { getRemainingTimeInMillis: () => LONG_MS };
const WARNING = [expect.stringMatching(/event loop was blocked.*set parallelism to 1/)];

/** A copy of Relaybox that has not warned yet. Its event loop seems to be blocked only by `compute`. */
async function start() {
  const relaybox = await import('../../../../shared/lambda/postgres/index.ts');
  const { readSettings } = await import('../../../../shared/lambda/settings/environment.ts');
  const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
  let active = 0;
  const reads = vi.spyOn(performance, 'eventLoopUtilization');
  reads.mockImplementation(() => ({ active, idle: 0, utilization: 1 }));
  onTestFinished(() => relaybox.closeConnections().then(() => reads.mockRestore()));

  async function handle(parallelism: number, work: Parameters<typeof relaybox.inboxHandler>[1]) {
    const messageType = crypto.randomUUID();
    const job = { source: 'shop', id: messageType, messageType, payload: {} };
    await relaybox.withTransaction(({ inbox }) => inbox.add(job), { settings });
    const handler = relaybox.inboxHandler({ messageType, parallelism, settings }, work);
    expect(await handler({}, context)).toMatchObject({ handled: 1 });
  }
  const compute = (ms: number): void => {
    active += ms;
  };
  return { relaybox, settings, handle, compute, reads, warnings: watchWarnings() };
}

test('a job that blocks for more than its share is warned of at its next statement, before any timer', async () => {
  const { handle, compute, warnings } = await start();
  let seen: string[] = [];
  await handle(4, async (_, { tx }) => {
    compute(LONG_MS / 6);
    const statement = tx.query('SELECT 1');
    for (let step = 0; step < 50; step++) await undefined;
    seen = warnings();
    await statement;
  });
  expect(seen).toEqual(WARNING);
});

test('so is a consumer that sends no statement', async () => {
  const { relaybox, settings, compute, warnings } = await start();
  const event = sqsEvent([1, 2, 3, 4].map((payload) => ({ messageType: 'pdf', payload })));
  await relaybox.sqsConsumer({ settings }, () => compute(LONG_MS / 6))(event, context);
  expect(warnings()).toEqual(WARNING);
});

test('a job that runs alone is not, and neither is one within its share', async () => {
  const { handle, compute, warnings } = await start();
  await handle(1, () => compute(LONG_MS / 2));
  await handle(4, () => compute(LONG_MS / 10));
  expect(warnings()).toEqual([]);
});

test('jobs that take turns within their shares are not', async () => {
  const { relaybox, settings, compute, warnings } = await start();
  const event = sqsEvent([1, 2, 3, 4].map((payload) => ({ messageType: 'pdf', payload })));
  const allBegun = Promise.withResolvers<void>();
  let begun = 0;
  let turn: Promise<unknown> = allBegun.promise;
  await relaybox.sqsConsumer({ settings }, async (_, { tx }) => {
    const mine = turn.then(() => compute(LONG_MS / 10)).then(() => tx.query('SELECT 1'));
    turn = mine;
    if (++begun === 4) allBegun.resolve();
    await mine;
  })(event, context);
  expect(warnings()).toEqual([]);
});

test('short pieces of work beside a job that waits do not add up', async () => {
  const { handle, compute, reads, warnings } = await start();
  await handle(4, async () => {
    for (const _piece of [1, 2, 3]) {
      compute(LONG_MS / 10);
      reads.mockClear();
      await until(
        () => reads.mock.calls.length,
        (count) => count > 0,
      );
    }
  });
  expect(warnings()).toEqual([]);
});
