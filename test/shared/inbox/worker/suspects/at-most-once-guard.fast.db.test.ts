import { expect, onTestFinished, test } from 'vitest';
import { startHandlersIn } from '../../../../../shared/host/start.ts';
import { AtMostOnceGuard } from '../../../../../shared/inbox/worker/suspects/at-most-once-guard.ts';
import { IsolationGroup } from '../../../../../shared/inbox/worker/suspects/group.ts';
import { inboxHandlerFor } from '../../../../../shared/lambda/functions/inbox-handler.ts';
import { hang, stopClock } from '../../../../support/clock.ts';
import { lambdaEngine } from '../../../../support/engine/lambda.ts';
import { receivingFunctions } from '../../../../support/engine/receiving.ts';
import { daysAgo } from '../../../../support/engine/values.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';
import { until } from '../../../../support/until.ts';

const { db, settings } = await receivingFunctions();
const inboxHandler = inboxHandlerFor(lambdaEngine);

test("a host's handler with onLeaseLost: 'fail' holds no message while one that lost its lease starts", async () => {
  await db.inbox.ingest([inboxRow({ messageType: 'poison' })]);
  const lease = { state: 1, lock_token: crypto.randomUUID(), locked_until_utc: daysAgo(-1) };
  await db.update('inbox', lease, { message_type: 'poison' });
  await db.inbox.ingest(Array.from({ length: 6 }, () => inboxRow({ messageType: 'pay' })));
  const group = new IsolationGroup();
  let payments = 0;
  let atRisk: number | undefined;
  const pay = inboxHandler(
    { messageType: 'pay', onLeaseLost: 'fail', parallelism: 1, settings },
    async () => {
      if (++payments > 1) return;
      await db.update('inbox', { locked_until_utc: daysAgo(1) }, { message_type: 'poison' });
      await until(() => group.atMostOnceGuard.holdsBack || atRisk !== undefined, Boolean);
    },
  );
  const poison = inboxHandler({ messageType: 'poison', settings }, async () => {
    atRisk = await db.count('inbox', { message_type: 'pay', state: 1 });
  });
  const host = await startHandlersIn(group, {
    handlers: { pay, poison },
    pollSeconds: 0.05,
    timeoutSeconds: 100,
  });
  onTestFinished(() => host.stop());
  await until(
    () => db.count('inbox', { state: 2 }),
    (processed) => processed === 7,
  );
  expect(atRisk).toBe(0);
});

test('neither side waits for a long job of the other', async () => {
  const [skip, guard] = [stopClock(), new AtMostOnceGuard()];
  const started = Promise.withResolvers<void>();
  void guard.protect(hang);
  void guard.runSuspect(3_000, () => {
    started.resolve();
    return hang();
  });
  skip(3_000);
  await started.promise;
  expect(guard.holdsBack).toBe(true);
  skip(7_000);
  expect(guard.holdsBack).toBe(false);
});

test('lost messages wait for a long job once, and not each in turn', async () => {
  const [skip, guard] = [stopClock(), new AtMostOnceGuard()];
  void guard.protect(hang);
  const first = guard.runSuspect(3_000, async () => undefined);
  skip(3_000);
  await first;
  let started = false;
  void guard.runSuspect(3_000, async () => {
    started = true;
  });
  expect(started).toBe(true);
});
