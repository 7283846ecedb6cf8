/** What tenants' holds and caps mean for the ages of their messages. Every age of a lane passes through here. */
import type { Age, Queue, QueueFigures } from '../port/figures.ts';
import type { Operations } from '../port/port.ts';
import type { LaneTenants, TenantWait } from '../responses/index.ts';
import { SWEEP_SECONDS } from '../wording/lane-state.ts';

const NAMED_TENANTS = 3;
/** A look can fall between two holds, or between two claims. So a limit still explains a backlog for this long. */
const JUST_ENDED_SECONDS = 300;

export class TenantLimits {
  readonly #figures: ReadonlyMap<string, QueueFigures>;

  private constructor(figures: readonly QueueFigures[]) {
    this.#figures = new Map(figures.map((one) => [keyOf(one.queue), one]));
  }

  static async read(store: Operations, queues: readonly Queue[]): Promise<TenantLimits> {
    const distinct = [...new Map(queues.map((queue) => [keyOf(queue), queue])).values()];
    return new TenantLimits(distinct.length > 0 ? await store.queueFigures(distinct) : []);
  }

  of(queue: Queue): QueueFigures | undefined {
    return this.#figures.get(keyOf(queue));
  }

  /** The age of the queue's first message without a lease, if one is due. */
  frontOf(queue: Queue): Age | undefined {
    const seconds = this.of(queue)?.frontSeconds ?? null;
    return seconds === null ? undefined : { seconds, queue };
  }

  /** The part of an age since its tenant's last hold. Null during one. */
  sinceHold({ seconds, queue }: Age): number | null {
    const limits = this.of(queue);
    return limits?.heldUntil ? null : Math.min(seconds, limits?.sinceHoldSeconds ?? Infinity);
  }

  /**
   * The part of an age that makes its lane late. Null while its tenant is held or at its cap. A message of three hours is
   * ten minutes late if a hold ended then.
   */
  latePart(age: Age): number | null {
    const limits = this.of(age.queue);
    const seconds = this.sinceHold(age);
    if (seconds === null || limits?.isAtCap) return null;
    return Math.min(seconds, limits?.sinceCapSeconds ?? Infinity);
  }

  /** Sums up the tenants among a lane's ages. Undefined if none has a tenant. */
  summary(ages: readonly Age[], more: boolean): LaneTenants | undefined {
    const youngestFirst = ages.toSorted((a, b) => a.seconds - b.seconds);
    const oldest = [...new Map(youngestFirst.map((age) => [keyOf(age.queue), age])).values()];
    const waits = oldest.flatMap((age) => this.#waitOf(age) ?? []);
    if (waits.length === 0) return undefined;
    const held = oldest.filter(({ queue }) => hasJustBeen(this.of(queue)?.sinceHoldSeconds));
    const capped = oldest.filter(({ queue }) => this.isCapped(queue));
    const heldSeconds = longest(held.map(({ seconds }) => seconds));
    const cappedSeconds = longest(capped.map((age) => this.sinceHold(age)));
    return {
      longest: waits.sort(longestFirst).slice(0, NAMED_TENANTS),
      more,
      held: waits.filter(({ heldUntil }) => heldUntil !== undefined).length,
      ...(heldSeconds !== null && { heldSeconds }),
      ...(cappedSeconds !== null && { cappedSeconds }),
    };
  }

  /** True if the tenant is not held, and is at its cap or has just been. */
  isCapped(queue: Queue): boolean {
    const limits = this.of(queue);
    return limits?.heldUntil === null && (limits.isAtCap || hasJustBeen(limits.sinceCapSeconds));
  }

  #waitOf(age: Age): TenantWait | undefined {
    const { tenant } = age.queue;
    if (tenant === null) return undefined;
    const heldUntil = this.of(age.queue)?.heldUntil;
    return {
      tenant,
      dueSeconds: age.seconds,
      lateSeconds: this.latePart(age),
      ...(heldUntil && { heldUntil }),
      ...(this.isCapped(age.queue) && { capped: true }),
    };
  }
}

/** The greatest of some ages, or null if there is none. */
export function longest(ages: readonly (number | null)[]): number | null {
  const known = ages.filter((seconds) => seconds !== null);
  return known.length > 0 ? known.reduce((most, seconds) => Math.max(most, seconds)) : null;
}

function keyOf({ consumer, messageType, tenant }: Queue): string {
  return JSON.stringify([consumer, messageType, tenant]);
}

function hasJustBeen(sinceSeconds: number | null | undefined): boolean {
  return (sinceSeconds ?? Infinity) <= JUST_ENDED_SECONDS;
}

function longestFirst(a: TenantWait, b: TenantWait): number {
  const backlog = ({ lateSeconds }: TenantWait): number =>
    lateSeconds !== null && lateSeconds > SWEEP_SECONDS ? lateSeconds : 0;
  return backlog(b) - backlog(a) || b.dueSeconds - a.dueSeconds || a.tenant.localeCompare(b.tenant, 'en');
}
