import type { ClaimResult } from '../store/store.ts';
import type { Durations } from './durations.ts';
import type { ClaimTime } from './job-time.ts';
import type { Allowance } from './limits/allowance.ts';
import type { Throttle } from './limits/throttle.ts';
import type { OutageWatch } from './outage.ts';
import type { HoldLeases, LeaseSignal } from './renewal.ts';
import type { Settler } from './settler.ts';
import type { Supply } from './supply.ts';

/** What the claims of one type share during a run. Each part owns its own state. */
export interface LaneState {
  readonly supply: Supply;
  readonly durations: Durations;
  readonly settler: Settler;
  readonly watch: OutageWatch;
  readonly throttle: Throttle;
  /** Set if the type has a rate. */
  readonly allowance: Allowance | undefined;
}

/** A claim's messages, with their lease. */
export interface Leased extends ClaimResult {
  readonly time: ClaimTime;
  /** The value of `OutageWatch.outages` at the claim. If that has changed, an outage has begun since. */
  readonly outages: number;
  /** Set if their leases are renewed. */
  readonly leaseLost: LeaseSignal | undefined;
  readonly holdLeases: HoldLeases | undefined;
}
