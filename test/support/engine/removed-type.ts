/** A service whose handler is removed while its jobs wait. Time passes by ageing the lanes' records. */
import type { OwnerRecord } from '../../../shared/core/owners.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { typeDigest } from '../../../shared/publish/inbox-wakers.ts';
import { lambdaEngine } from './lambda.ts';
import type { EngineDatabase } from './test-engine.ts';
import { secondsFromNow } from './values.ts';

type Variables = Record<string, string>;

export const RENEWAL = 'renewal.due';
export const SHOP: Variables = { RELAYBOX_SOURCE: 'shop', POWERTOOLS_SERVICE_NAME: 'Shop' };

/** What the construct tells maintain, if the shop handles these types. No test wakes these queues. */
export function shopWith(...types: string[]): Variables {
  const queues = types.length > 0 ? { jobs: types.map(typeDigest).join('') } : {};
  const named = { prefix: 'http://127.0.0.1:1/000000000000/wake-', queues };
  return { ...SHOP, RELAYBOX_INBOX_WAKE_QUEUES: JSON.stringify(named) };
}

/** Adds a renewal for next month, and returns its row's id. */
export function addRenewal(db: EngineDatabase): Promise<string> {
  return db.insert('inbox', { message_type: RENEWAL, next_attempt_at_utc: secondsFromNow(30 * 86_400) });
}

/** Runs a deployment's handler of renewals once, in a new instance. Returns how many it handled. */
export async function sweep(db: EngineDatabase, variables = SHOP, { host = false } = {}): Promise<number> {
  let handled = 0;
  const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, ...variables });
  const handler = inboxHandlerFor(lambdaEngine)({ messageType: RENEWAL, settings }, () => void handled++);
  await handler({}, host ? { shutdown: new AbortController().signal } : {});
  await closeConnections();
  return handled;
}

/** No handler of renewals runs for this long. */
export async function pass(db: EngineDatabase, minutes: number): Promise<void> {
  const lane = { message_type: RENEWAL };
  const [row] = await db.rows('inboxLanes', lane);
  if (row === undefined) return;
  const ms = minutes * 60_000;
  const older = (row.owners as OwnerRecord[]).map(({ deployment, since, seen, until }) => ({
    deployment,
    since: since - ms,
    seen: seen - ms,
    until: until - ms,
  }));
  const silentSeconds = (Date.now() - Math.max(...older.map(({ seen }) => seen))) / 1000;
  const columns = { owners: JSON.stringify(older), last_claim_at_utc: secondsFromNow(-silentSeconds) };
  await db.update('inboxLanes', columns, lane);
}
