/** Puts the tenants of `order.placed` into the states that an operator sees, through the real store. */
import type { ClaimedInboxMessage, NewInboxRow } from '../../../shared/inbox/store/store.ts';
import type { EngineDatabase } from '../../support/engine/test-engine.ts';
import { secondsFromNow } from '../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../support/inbox-rows.ts';

export const HOUR = 3_600;
export const DAY = 24 * HOUR;
export const LANE = { consumer: '', messageType: 'order.placed' };

export function tenantScenes(db: EngineDatabase) {
  /** A store records a handler's poll only now and then, so each claim has its own. */
  async function claim(limit: number, maxPerTenant?: number): Promise<readonly ClaimedInboxMessage[]> {
    const worker = db.instance();
    const request = claimRequest({ limit, leaseMs: HOUR * 1000, tenants: { maxPerTenant } });
    return (await worker.inbox.claim(request).finally(() => worker.end())).messages;
  }
  const hold = (tenant: string) => db.inbox.holdTenant?.(LANE, { tenant, seconds: HOUR });
  return {
    claim,
    hold,
    /** Adds messages, and makes all of the tenant's this old. */
    async add(
      tenant: string,
      count: number,
      seconds: number,
      fields: Partial<NewInboxRow> = {},
    ): Promise<void> {
      await db.inbox.ingest(Array.from({ length: count }, () => inboxRow({ tenant, ...fields })));
      await db.update('inbox', { created_at_utc: secondsFromNow(-seconds) }, { tenant });
    },
    /** Does what a worker does when the next message throws its tenant's `Throttled`. */
    async throttle(): Promise<string> {
      const [message] = await claim(1);
      if (!message?.tenant) throw new Error('No message of a tenant is due');
      await hold(message.tenant);
      const failure = { message, reason: '429', retryInSeconds: 0, throttles: 1, refund: true };
      await db.inbox.markFailed([failure], { onFailedKey: 'block' });
      return message.rowId;
    },
  };
}
