import type { LaneStatus } from '../../../shared/operations/responses/index.ts';
import {
  TOO_MANY_TENANTS,
  tenantsTitle,
  tenantWaitText,
} from '../../../shared/operations/wording/tenants.ts';
import { withLocalTimes } from './local-time.ts';
import { href } from './route.ts';

/** The terminal's `tenantsNote`, with a link to each tenant's messages. */
export function LaneTenants({ lane, tenants }: LaneStatus) {
  if (!tenants) return null;
  return (
    <div class="tenants">
      <small class="muted">{tenantsTitle(tenants)}:</small>
      {tenants.longest.map((wait) => (
        <a key={wait.tenant} href={href('messages', { ...lane, tenant: wait.tenant, state: 'pending' })}>
          <small>{withLocalTimes(tenantWaitText(wait))}</small>
        </a>
      ))}
      {tenants.more && <small class="muted">{TOO_MANY_TENANTS}</small>}
    </div>
  );
}
