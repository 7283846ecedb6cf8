import { Deadline } from '../../../shared/core/deadline.ts';
import { NotYet, RetryAfter } from '../../../shared/core/errors.ts';
import { inboxRow } from '../inbox-rows.ts';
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
