/** A task that takes longer proves its tenant slow. */
const SLOW_MS = 1_000;
/** That tenant then rests for this many times the task's duration, if there are enough slow ones to take every slot. */
const REST_FACTOR = 4;
const MAX_SLOW = 200;

/**
 * How much a worker allows each tenant, so that one whose calls hang cannot take every slot that becomes free. A claim
 * takes more than this only for the slots that nobody else wants.
 *
 * | the tenant                          | a claim may take            |
 * |-------------------------------------|-----------------------------|
 * | no task has ended since its claim   | nothing                     |
 * | its last task was slow              | one task, once it has none  |
 * | its last task was quick, or is new  | its whole share             |
 */
export class SlowTenants {
  /** The tenants whose tasks are waiting or running. */
  readonly #busy = new Map<string, { tasks: number; hasEnded: boolean }>();
  /** When the rest of each slow tenant ends, by `performance.now()`. The latest is last. */
  readonly #restsUntil = new Map<string, number>();

  /** The most messages that a claim may take of each tenant. One that is not named may have its whole share. */
  allowed(slots: number): Map<string, number> {
    const allowed = new Map<string, number>();
    const now = performance.now();
    const crowded = [...this.#restsUntil.values()].filter((until) => until > now).length >= slots;
    for (const [tenant, until] of this.#restsUntil) {
      const waits = this.#busy.has(tenant) || (crowded && until > now);
      allowed.set(tenant, waits ? 0 : 1);
    }
    for (const [tenant, { hasEnded }] of this.#busy) if (!hasEnded) allowed.set(tenant, 0);
    return allowed;
  }

  taskClaimed(tenant: string): void {
    this.#busy.set(tenant, { tasks: (this.#busy.get(tenant)?.tasks ?? 0) + 1, hasEnded: false });
  }

  /** Notes how long an attempt took. Returns true if the tenant has turned slow with it. */
  noteAttempt(tenant: string, ms: number): boolean {
    const wasSlow = this.#restsUntil.delete(tenant);
    if (ms <= SLOW_MS) return false;
    this.#restsUntil.set(tenant, performance.now() + ms * REST_FACTOR);
    const [oldest = tenant] = this.#restsUntil.keys();
    if (this.#restsUntil.size > MAX_SLOW) this.#restsUntil.delete(oldest);
    return !wasSlow;
  }

  /** Call it also for a task that did not start. */
  taskEnded(tenant: string): void {
    const tasks = (this.#busy.get(tenant)?.tasks ?? 1) - 1;
    if (tasks > 0) this.#busy.set(tenant, { tasks, hasEnded: true });
    else this.#busy.delete(tenant);
  }
}
