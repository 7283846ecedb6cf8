import { errorText } from '../../../core/error-text.ts';
import type { Telemetry } from '../../../core/telemetry.ts';
import type { AttemptFailure } from '../../attempt/causes.ts';
import { hasKey } from '../../store/keys.ts';
import { BATCH_THROTTLES } from '../../store/settle.ts';
import type {
  ClaimedInboxMessage,
  FailedHandling,
  FullInboxStore,
  InboxLane,
  TenantRequest,
} from '../../store/store.ts';
import type { Remembered } from '../pacing/remembered.ts';
import { SlowTenants } from '../pacing/slow-tenants.ts';
import type { Task } from '../tasks.ts';

interface TenantOptions extends InboxLane {
  readonly store: Pick<FullInboxStore, 'holdTenant'>;
  readonly telemetry: Telemetry;
  readonly remembered: Remembered;
  readonly maxPerTenant?: number | undefined;
  readonly batched?: true | undefined;
}

/**
 * What a lane does about single tenants: it holds one that is throttled, and restrains one that is slow. Both *recall* the
 * tenant's messages from the claims that are open, so those that have not started go back. A later claim has asked the
 * store, which also knows if a hold has been ended.
 */
export class TenantLimits {
  readonly #options: TenantOptions;
  /** A batch can mix tenants, so its duration says nothing about one. */
  readonly #slow: SlowTenants | undefined;
  /** For each open claim, the tenants that have been recalled since it was sent. */
  readonly #recalls = new Set<Set<string>>();
  /** Each tenant's first message in its claim. */
  readonly #firsts = new WeakSet<ClaimedInboxMessage>();

  constructor(options: TenantOptions) {
    this.#options = options;
    options.remembered.slowTenants ??= new SlowTenants();
    this.#slow = options.batched ? undefined : options.remembered.slowTenants;
  }

  /** What the next claim must know. */
  request(slots: { readonly size: number; readonly free: number }): TenantRequest {
    const { maxPerTenant, remembered } = this.#options;
    const first = remembered.cutShort?.tenant;
    const allowed = this.#slow?.allowed(slots.size);
    if (typeof first === 'string') allowed?.set(first, 1);
    return { maxPerTenant, allowed, freeSlots: slots.free, first, passedOver: remembered.passedOver };
  }

  /** Call it once the store has answered a request. */
  noteClaim({ passedOver }: TenantRequest, messages: readonly ClaimedInboxMessage[]): void {
    const { remembered } = this.#options;
    if (remembered.passedOver === passedOver) remembered.passedOver = undefined;
    for (const [first] of Map.groupBy(messages, ({ tenant }) => tenant).values())
      if (first) this.#firsts.add(first);
  }

  /**
   * Call it for messages that go back without a start. The round then goes on at the first tenant that got nothing from its
   * claim. Otherwise the same tenants could be passed over in every round.
   */
  notePassedOver(messages: readonly ClaimedInboxMessage[]): void {
    const { remembered } = this.#options;
    for (const message of messages.filter((each) => this.#firsts.has(each))) {
      const kind = hasKey(message) ? 'keys' : 'rows';
      if (remembered.passedOver?.[kind] !== undefined) continue;
      remembered.passedOver = { ...remembered.passedOver, [kind]: message.tenant ?? null };
    }
  }

  /** Call it before a claim is sent. The set gets the tenants that are recalled until `closeClaim`. */
  openClaim(): Set<string> {
    const recalled = new Set<string>();
    this.#recalls.add(recalled);
    return recalled;
  }

  closeClaim(recalled: Set<string>): void {
    this.#recalls.delete(recalled);
  }

  taskClaimed([{ tenant }]: Task): void {
    if (tenant === undefined) return;
    this.#options.remembered.hasTenants = true;
    this.#slow?.taskClaimed(tenant);
  }

  noteAttempt([{ tenant }]: Task, ms: number): void {
    if (tenant !== undefined && this.#slow?.noteAttempt(tenant, ms)) this.#recall(tenant);
  }

  taskEnded([{ tenant }]: Task): void {
    if (tenant !== undefined) this.#slow?.taskEnded(tenant);
  }

  /** True if the end of this task lets another message of its tenant start. */
  freesPlace([{ tenant }]: Task): boolean {
    return tenant !== undefined && this.#options.maxPerTenant !== undefined;
  }

  /** Holds the message's tenant, and returns the failure to record. Never rejects. */
  async hold(
    message: ClaimedInboxMessage,
    { reason, stack, retryAfterSeconds: seconds = 1 }: AttemptFailure,
  ): Promise<FailedHandling> {
    const stored = message.tenant !== undefined && (await this.#store(message.tenant, seconds, reason));
    // A count of `BATCH_THROTTLES` keeps the message out of batches. One that has failed before must stay out.
    const counted = Math.min((message.throttles ?? 0) + 1, BATCH_THROTTLES);
    const throttles = this.#options.batched && message.failedBefore ? BATCH_THROTTLES : counted;
    // The hold already delays the message. Its new due time only puts it at the back of its tenant's queue.
    const retryInSeconds = stored ? 0 : seconds;
    return { message, reason, stack, retryInSeconds, throttles, holdSeconds: seconds, refund: true };
  }

  async #store(tenant: string, seconds: number, reason: string): Promise<boolean> {
    const { store, consumer, messageType, telemetry } = this.#options;
    // On the application's own store, only the message waits.
    if (!store.holdTenant) return false;
    this.#recall(tenant);
    try {
      await store.holdTenant({ consumer, messageType }, { tenant, seconds });
    } catch (error) {
      const fields = { messageType, tenant, reason: errorText(error) };
      telemetry.logger.warn('Could not hold a throttled tenant, so only its message waits', fields);
      return false;
    }
    // A claim that was sent meanwhile may not have seen the hold.
    this.#recall(tenant);
    telemetry.logger.info('A tenant is throttled', { messageType, tenant, seconds, reason });
    return true;
  }

  #recall(tenant: string): void {
    for (const recalled of this.#recalls) recalled.add(tenant);
  }
}
