import { randomUUID } from 'node:crypto';
import type { Outage, Probe } from '../../outbox/store/store.ts';
import type { OutboxTables } from './outbox-tables.ts';
import { change, now } from './record.ts';

/** Only operators read an outage's reason, and this store has none. */
type Wait = Pick<Outage, 'tried'> & { readonly reason?: string; readonly pauseSeconds: number };

/** The breaker's half of the in-memory outbox store. */
export class MemoryLanes {
  protected readonly tables: OutboxTables;

  constructor(tables: OutboxTables) {
    this.tables = tables;
  }

  async markUnavailable(request: Wait & { destination: string }): Promise<boolean> {
    const lane = this.tables.lane(request.destination);
    if (this.tables.broken('unavailable uses up a retry')) {
      for (const record of this.tables.rows.values()) change(record, { retryCount: record.retryCount + 1 });
    }
    return lane.unavailableUntil === null && this.#fail(request.destination, request);
  }

  async takeProbe({ destination, leaseMs }: { destination: string; leaseMs: number }) {
    const lane = this.tables.lane(destination);
    if (lane.unavailableUntil === null || lane.unavailableUntil > now() || lane.paused) return undefined;
    if (lane.probeUntil > now() && !this.tables.broken('every worker gets the probe')) return undefined;
    const token = randomUUID();
    Object.assign(lane, { probeToken: token, probeUntil: now() + leaseMs });
    return { destination, token, failures: lane.failures, tried: [...lane.tried] };
  }

  async probePassed(probe: Probe): Promise<boolean> {
    const lane = this.#probed(probe);
    if (!lane) return false;
    Object.assign(lane, { failures: 0, unavailableUntil: null, tried: [], probeToken: null, probeUntil: 0 });
    return true;
  }

  async probeFailed(probe: Probe, outage: Wait): Promise<boolean> {
    return this.#probed(probe) !== undefined && this.#fail(probe.destination, outage);
  }

  #fail(destination: string, request: Wait): true {
    const lane = this.tables.lane(destination);
    Object.assign(lane, {
      failures: lane.failures + 1,
      unavailableUntil: now() + request.pauseSeconds * 1000,
      // The latest comes last, also if it was tried before, because the next probe avoids it.
      tried: [...lane.tried.filter((id) => !request.tried.includes(id)), ...new Set(request.tried)],
      probeToken: null,
      probeUntil: 0,
    });
    return true;
  }

  async probeAbandoned(probe: Probe): Promise<void> {
    const lane = this.#probed(probe);
    if (lane) Object.assign(lane, { probeToken: null, probeUntil: 0 });
  }

  #probed(probe: Probe) {
    const lane = this.tables.lane(probe.destination);
    const ours = lane.probeToken === probe.token && lane.probeUntil > now();
    return ours || this.tables.broken('the probe is not fenced') ? lane : undefined;
  }
}
