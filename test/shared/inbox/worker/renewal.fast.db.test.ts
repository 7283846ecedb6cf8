import { afterAll, expect, test } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { renewedLeases } from '../../../../shared/inbox/worker/renewal.ts';
import { hang, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { recorder } from '../../../support/recorder.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

test('a handler that is cancelled because its lease was not renewed is told so, and so is the log', async () => {
  await db.inbox.ingest([inboxRow()]);
  const [skip, telemetry] = [stopClock(), recorder()];
  const renewing = renewedLeases(db.inbox, 600_000, new AbortController().signal, telemetry.logger);
  let told: unknown;
  const handler = (_, { signal }) => {
    // Half a lease passes without a renewal, and then the drain time.
    skip(330_000);
    told = signal.reason.message;
    return hang();
  };
  await handlingOn(db).handlerOf(db.inbox)(handler, {
    ...renewing,
    telemetry,
    deadline: Deadline.in(3_600_000),
  });
  expect(told).toBe('The lease could not be renewed');
  expect(telemetry.lines).toEqual([expect.stringMatching(/interrupted.*The lease could not be renewed/)]);
});

test('a drain may outlast a quarter of the lease, but not a lease that is no longer renewed', async () => {
  await db.inbox.ingest([inboxRow({ messageType: 'export' })]);
  const [skip, telemetry, stop] = [stopClock(), recorder(), new AbortController()];
  const cancelled: boolean[] = [];
  const handler = (_, { signal }) => {
    stop.abort();
    for (const ms of [400_000, 50_000, 1]) {
      skip(ms);
      cancelled.push(signal.aborted);
    }
    return hang();
  };
  await handlingOn(db).handlerOf(db.inbox)(handler, {
    ...renewedLeases(db.inbox, 600_000, stop.signal, telemetry.logger),
    messageType: 'export',
    drainMs: 3_000_000,
    deadline: Deadline.in(3_600_000),
  });
  expect([cancelled[0], cancelled[2]]).toEqual([false, true]);
});
