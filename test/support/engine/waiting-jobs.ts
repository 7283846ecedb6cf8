import { Deadline } from '../../../shared/core/deadline.ts';
import { NotYet, RetryAfter } from '../../../shared/core/errors.ts';
import { claimRequest, inboxRow } from '../inbox-rows.ts';
import { LONG_MS } from '../patience.ts';
import { engine } from './engine.ts';
import { handlingOn } from './handling.ts';
import type { EngineDatabase } from './test-engine.ts';
import { daysAgo } from './values.ts';

/** Adds 12 messages that are not ready, a retry and two scheduled jobs. Returns the row id of one of each kind. */
export async function addWaitingJobs(db: EngineDatabase): Promise<Record<'poll' | 'retry' | 'job', string>> {
  const polls = Array.from({ length: 12 }, (_, n) =>
    inboxRow({ externalMessageId: `poll-${n}`, partitionKey: n < 4 ? `k${n}` : null }),
  );
  await db.inbox.ingest([...polls, inboxRow({ externalMessageId: 'retry' })]);
  await handlingOn(db).handlerOf(db.inbox)(
    ({ id }) => {
      if (id === 'retry') throw new RetryAfter(3_600, 'HTTP 500');
      throw new NotYet(7_200, { maxTimes: 120, reason: 'the video is rendering' });
    },
    { deadline: Deadline.in(600_000) },
  );
  const scheduled = { message_type: 'order.placed', next_attempt_at_utc: daysAgo(-3) };
  await db.insert('inbox', scheduled);
  const idOf = async (id: string) => String((await db.rows('inbox', { external_message_id: id }))[0]?.id);
  return { poll: await idOf('poll-0'), retry: await idOf('retry'), job: await db.insert('inbox', scheduled) };
}

/** Adds a job of the type `remind`, which is due in a day. */
export async function addKeyedJob(db: EngineDatabase, jobKey: string, delaySeconds = 86_400): Promise<void> {
  const inbox =
    engine.name === 'postgres'
      ? (await import('../../../shared/engines/postgres/index.ts')).postgresInbox()
      : (await import('../../../shared/engines/sqlserver/index.ts')).sqlServerInbox();
  const { tx, commit } = await db.begin();
  await inbox.add(tx, [{ messageType: 'remind', jobKey, payload: {}, delaySeconds }]);
  await commit();
}

/** Adds that job behind an earlier one of its key. */
export async function addJobBehindAnother(
  db: EngineDatabase,
  jobKey: string,
  earlier: 'runs' | 'retries' | 'is Failed',
): Promise<void> {
  await addKeyedJob(db, jobKey, 0);
  const { messages } = await db.inbox.claim(claimRequest({ messageType: 'remind', leaseMs: LONG_MS }));
  const retryInSeconds = earlier === 'retries' ? 3_600 : undefined;
  const failures = messages.map((message) => ({ message, reason: 'no mail', retryInSeconds }));
  if (earlier !== 'runs') await db.inbox.markFailed(failures, { onFailedKey: 'block' });
  await addKeyedJob(db, jobKey);
}
