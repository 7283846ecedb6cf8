import type { Tools } from 'relaybox/postgres/lambda';
import type { messages } from './messages.ts';

const DAY_MS = 24 * 60 * 60 * 1000;
/** The wait after the first, the second and the third decline. After the fourth, the subscription lapses. */
const RETRY_DAYS = [1, 3, 5];

export interface SubscriptionRow {
  id: string;
  card: string;
  cents: number;
  period_days: number;
  paid_at: Date | null;
  declines: number;
}

/** Adds the subscription's one waiting renewal, or moves it. The last commit wins, so pass a row that you have locked. */
export async function scheduleRenewal(
  { inbox }: Tools<typeof messages>,
  row: SubscriptionRow,
): Promise<void> {
  const sendAt = nextCharge(row);
  const payload = { subscriptionId: row.id, cents: row.cents, card: row.card };
  if (sendAt) await inbox.add({ messageType: 'renewal.due', jobKey: row.id, payload, sendAt });
}

function nextCharge({ paid_at, period_days, declines }: SubscriptionRow): Date | undefined {
  if (declines === 0) return paid_at ? new Date(paid_at.getTime() + period_days * DAY_MS) : new Date();
  const days = RETRY_DAYS[declines - 1];
  return days === undefined ? undefined : new Date(Date.now() + days * DAY_MS);
}
