/** A shop's week, with a bad release about five hours ago, and a backlog that is clearing. */
import type { LaneName } from '../../shared/operations/responses/index.ts';
import type { EngineDatabase } from '../support/engine/test-engine.ts';
import { secondsFromNow } from '../support/engine/values.ts';
import { type History, writeHistory } from '../support/history.ts';

type Lane = History['lanes'][number];

export const CUSTOMER = 'ann.lee@example.com';
const DAYS = 7;
/** In minutes ago. */
const [BROKEN, FIXED, REINDEXED] = [290, 235, 80];
const BACKLOG = 6200;

const type = (messageType: string): LaneName => ({ box: 'inbox', consumer: '', messageType });
const jitter = (ago: number): number => 1 + 0.05 * Math.sin(ago / 7.3) + 0.2 * Math.sin(ago ** 2);
const daily = (ago: number): number => 15.5 + 11 * Math.cos((2 * Math.PI * (ago - 330)) / 1440);
const orders = (ago: number): number => Math.round(daily(ago) * jitter(ago) * (1.1 - ago / 30_000));

function usual(ago: number, runMs: number) {
  return {
    processed: orders(ago),
    waitMs: Math.round(45 * jitter(ago)),
    runMs: Math.round(runMs * jitter(ago + runMs)),
  };
}

function payments(ago: number) {
  const failed = ago < BROKEN && ago >= FIXED ? Math.round(0.6 * orders(ago)) : 0;
  return { ...usual(ago, 440), processed: orders(ago) - failed, failed, retrying: 3 * failed };
}

function reindexing(ago: number) {
  return ago < REINDEXED
    ? { processed: 55, backlog: BACKLOG + 55 * ago, runMs: 380, waitMs: (REINDEXED - ago) * 60_000 }
    : {};
}

export const lanes: readonly Lane[] = [
  ...['orders', 'payments', 'analytics'].map(
    (destination, at): Lane => ({
      lane: { box: 'outbox', destination },
      minute: (ago) => ({ processed: orders(ago + at), waitMs: Math.round(60 * jitter(ago)) }),
    }),
  ),
  { lane: type('order.placed'), minute: (ago) => usual(ago, 55) },
  { lane: type('payment.requested'), minute: payments },
  { lane: type('invoice.create'), minute: (ago) => usual(ago, ago < BROKEN ? 3200 : 780) },
  { lane: type('email.send'), minute: (ago) => usual(ago, 165) },
  { lane: type('search.reindex'), minute: reindexing },
];

/** About a million messages, and the history that maintain would have recorded of them. Returns its end. */
export async function busyWeek(db: EngineDatabase): Promise<Date> {
  for (const lane of lanes) await addEnded(db, lane);
  await addUnfinished(db);
  await addOrder(db);
  await db.sql({ postgres: 'ANALYZE', sqlserver: '' });
  for (const { lane } of [...lanes, { lane: type('subscription.renew') }]) {
    if (lane.box === 'outbox') await db.insert('lanes', { destination: lane.destination });
    else
      await db.insert('inboxLanes', {
        message_type: lane.messageType,
        last_claim_at_utc: secondsFromNow(3600),
      });
  }
  await db.sql({
    postgres: "UPDATE outbox_lanes SET served_until_utc = now() + interval '1 hour'",
    sqlserver: '',
  });
  await db.recordCycle('outbox-relay');
  const releases = [
    { minutesAgo: 4400, name: 'v2.40.0' },
    { minutesAgo: BROKEN, name: 'v2.41.0' },
    { minutesAgo: FIXED, name: 'v2.41.1' },
  ];
  return await writeHistory(db.operations, { days: DAYS, lanes, releases });
}

async function addEnded(db: EngineDatabase, { lane, minute }: Lane): Promise<void> {
  const minutes = Array.from({ length: DAYS * 1440 }, (_, ago) => ({ ago, failed: 0, ...minute(ago) }));
  const [columns, values, name] =
    lane.box === 'outbox'
      ? ['destination, message_type', "$2, 'order.placed'", lane.destination]
      : [
          'message_type, source, external_message_id',
          "$2::text, 'shop', split_part($2::text, '.', 1) || '/' || number",
          lane.messageType,
        ];
  const postgres = `
INSERT INTO ${lane.box}_messages (id, ${columns}, correlation_id, payload, created_at_utc, processed_at_utc, state, last_error)
SELECT (lpad(to_hex(number), 8, '0') || left(md5(random()::text), 24))::uuid, ${values}, 'order-' || number,
  format('{"orderId":%s,"email":"customer%s@example.com"}', number, number % 40000), ended - interval '1 s', ended,
  CASE WHEN n <= failed THEN 3 ELSE 2 END, CASE WHEN n <= failed THEN 'PaymentError: unknown field "taxCode"' END
FROM json_to_recordset($1::json) AS m (ago int, processed int, failed int), generate_series(1, processed + failed) AS n,
  LATERAL (SELECT 900000 - 60 * ago - n AS number, now() - (ago + n::float / (processed + failed)) * interval '1 min' AS ended) AS o`;
  await db.sql({ postgres, sqlserver: '' }, [JSON.stringify(minutes.reverse()), name]);
}

async function addUnfinished(db: EngineDatabase): Promise<void> {
  const created_at_utc = secondsFromNow(-60 * REINDEXED);
  const scheduled = (length: number, message_type: string, hours: number, apart: number) =>
    Array.from({ length }, (_, n) => ({
      message_type,
      created_at_utc,
      next_attempt_at_utc: secondsFromNow(3600 * hours + apart * n),
    }));
  await db.insertMany('inbox', Array(BACKLOG).fill({ message_type: 'search.reindex', created_at_utc }));
  await db.insertMany('inbox', scheduled(2400, 'subscription.renew', 6, 2));
  await db.insertMany('inbox', scheduled(900, 'email.send', 10, 9));
}

/** One customer's order, whose payment passed at the third attempt. */
async function addOrder(db: EngineDatabase): Promise<void> {
  const start = Date.now() - FIXED * 60_000;
  const at = (ms: number): string => new Date(start + ms).toISOString();
  const order = { correlation_id: 'order-228560', payload: JSON.stringify({ email: CUSTOMER }) };
  const ended = (message_type: string, from: number, to: number) => ({
    ...order,
    message_type,
    state: 2,
    created_at_utc: at(from),
    processed_at_utc: at(to),
  });
  const placed = await db.insert('outbox', { ...ended('order.placed', 0, 62), destination: 'orders' });
  const requested = await db.insert('outbox', {
    ...ended('payment.requested', 284, 329),
    destination: 'payments',
  });
  const failure = (attempt: number, ms: number) => ({ attempt, at: at(ms), reason: 'HTTP 502', stack: null });
  const retried = {
    external_message_id: requested,
    retry_count: 2,
    attempt_due_at_utc: at(18_400),
    attempts: JSON.stringify([failure(2, 6900), failure(1, 790)]),
  };
  for (const columns of [
    { ...ended('order.placed', 176, 284), external_message_id: placed, attempt_started_at_utc: at(205) },
    { ...ended('payment.requested', 411, 18_917), ...retried, attempt_started_at_utc: at(18_461) },
    {
      ...ended('invoice.create', 18_917, 22_300),
      external_message_id: 'invoice/228560',
      attempt_started_at_utc: at(18_975),
    },
    {
      ...order,
      message_type: 'email.send',
      external_message_id: 'reminder/228560',
      created_at_utc: at(22_300),
      next_attempt_at_utc: at(3 * 86_400_000),
    },
  ])
    await db.insert('inbox', { source: 'shop', ...columns });
}
