import { expect, it, onTestFinished } from 'vitest';
import { silent } from '../../../../shared/core/telemetry.ts';
import { closeConnections, createRelay } from '../../../../shared/lambda/postgres/index.ts';
import { HARNESS } from '../../../../shared/lambda/runtime/harness.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { fillOutbox, nullPublisher } from '../../../bench/contenders/relay.ts';
import { stopClock } from '../../../support/clock.ts';
import { createMigratedDatabase } from '../../../support/migrated.ts';
import { tcpProxy } from '../../../support/tcp-proxy.ts';

/** PostgreSQL ends each round trip with a ReadyForQuery message. */
const READY = 'Z\0\0\0\x05';
const WAKE = { Records: [{ eventSource: 'aws:sqs', messageId: '1', body: '{}' }] };

it('a warm relay makes three round trips before it sends, five in all, and two in an empty sweep', async () => {
  const db = await createMigratedDatabase();
  onTestFinished(() => db.drop());
  let trips = 0;
  const proxy = await tcpProxy(db.url, (answer) => {
    trips += answer.toString('latin1').split(READY).length - 1;
    return answer;
  });
  onTestFinished(() => closeConnections().finally(() => proxy.close()));

  const [beforeSend, inAll, sweeps]: [number[], number[], number[]] = [[], [], []];
  const send: typeof nullPublisher.send = (...call) => {
    beforeSend.push(trips);
    return nullPublisher.send(...call);
  };
  const settings = readSettings({ RELAYBOX_DATABASE_URL: proxy.url });
  const relay = createRelay({ settings, destinations: new Map([['orders', { ...nullPublisher, send }]]) });
  const context = { functionName: 'relay', [HARNESS]: { settings, telemetry: silent } };
  const invoke = async (event: unknown): Promise<number> => {
    trips = 0;
    await relay(event, context);
    return trips;
  };
  stopClock();
  while (inAll.length < 9) {
    await fillOutbox(db.pool, 1);
    inAll.push(await invoke(WAKE));
    sweeps.push(await invoke({}));
  }

  // A new connection, or a ping after a pause, only adds round trips.
  expect([beforeSend, inAll, sweeps].map((counts) => Math.min(...counts))).toEqual([3, 5, 2]);
});

it('a relay that only gets wakes records its cycle at the first, and then every ten seconds', async () => {
  const db = await createMigratedDatabase();
  onTestFinished(() => closeConnections().finally(() => db.drop()));
  const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
  const relay = createRelay({ settings, destinations: new Map([['orders', nullPublisher]]) });
  const skip = stopClock();
  const recorded = [];
  for (let seconds = 0; seconds <= 24; seconds += 6) {
    await relay(WAKE, { functionName: 'relay', [HARNESS]: { settings, telemetry: silent } });
    if ((await db.pool.query('DELETE FROM relaybox_workers')).rowCount > 0) recorded.push(seconds);
    skip(6_000);
  }
  expect(recorded).toEqual([0, 12, 24]);
});
