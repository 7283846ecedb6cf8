import type { TenantRequest } from '../../store/store.ts';
import type { Share } from './share.ts';
import type { SlowTenants } from './slow-tenants.ts';

/** What a function remembers about a type from one invocation to the next. */
export interface Remembered {
  /** The slowest successful transaction of the latest invocation that had one. */
  slowestMs?: number;
  /** The longest recent transaction, and the average of the latest ones. */
  peakMs?: number;
  typicalMs?: number;
  share?: Share;
  /**
   * Set after a task was cut short: the order in which the next claim finds it first, and its tenant. It then gets an
   * invocation's full time.
   */
  cutShort?: { readonly readyFirst: boolean; readonly tenant: string | null };
  /** Set once a claimed message has had a tenant. */
  hasTenants?: true;
  slowTenants?: SlowTenants;
  /** @internal Set until a claim has told the store. */
  passedOver?: TenantRequest['passedOver'];
}
