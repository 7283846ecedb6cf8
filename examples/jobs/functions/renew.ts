import { type HandlerFor, inboxHandler, NotYet } from 'relaybox/postgres/lambda';
import { monthly } from 'relaybox/schedule';
import { messages } from './messages.ts';
import { callPayments } from './payments.ts';

/** The wait after the first, the second and the third decline. After the fourth, the subscription lapses. */
const RETRY_DAYS = [1, 3, 5];

const charge: HandlerFor<typeof messages, 'renewal.due' | 'renewal.retry'> = async (
  { id, payload },
  { tx, inbox, signal },
) => {
  const { subscriptionId: jobKey, cents, card } = payload;
  // A cancel can come too late for a job that a worker has claimed.
  const active = await tx.query('SELECT declines FROM subscriptions WHERE id = $1 AND active FOR UPDATE', [
    jobKey,
  ]);
  if (!active.rows[0]) return;

  // A claimed job keeps its id and its payload. So a retry makes the same call, even if the plan has changed since.
  const result = await callPayments('/charges', {
    method: 'POST',
    headers: { 'Idempotency-Key': encodeURI(id), 'Content-Type': 'application/json' },
    body: JSON.stringify({ invoiceId: id, cents, card }),
    signal,
  });
  if (result === 'pending') throw new NotYet(5, { maxTimes: 120, reason: 'The bank has not answered' });

  // A declined card is a result, so it is written. The next try is a new job, with a new idempotency key.
  const declines = result === 'paid' ? 0 : active.rows[0].declines + 1;
  const lapses = declines > RETRY_DAYS.length;
  await tx.query('UPDATE subscriptions SET declines = $2, active = $3 WHERE id = $1', [
    jobKey,
    declines,
    !lapses,
  ]);
  const days = RETRY_DAYS[declines - 1];
  if (lapses) await inbox.cancel({ messageType: 'renewal.due', jobKey });
  else if (days)
    await inbox.add({ messageType: 'renewal.retry', jobKey, payload, delaySeconds: days * 86_400 });
  else await inbox.cancel({ messageType: 'renewal.retry', jobKey });
};

export const handler = inboxHandler(
  {
    'renewal.due': { schedule: ({ startedAt, zone }) => monthly(new Date(startedAt), zone), handle: charge },
    'renewal.retry': { handle: charge },
  },
  { messages },
);
