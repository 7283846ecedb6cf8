import { numberOrUndefined } from '../../../../core/values.ts';
import type { TenantStatements } from '../../../../inbox/store/tenants/statements.ts';
import type { Database } from '../../driver/database.ts';
import { execute } from '../../driver/execute.ts';
import type { Names } from '../../names.ts';
import { leasesOf } from '../settle.ts';
import { admit, hold } from './limits.ts';
import { nextTurn, walkTenants } from './walk.ts';

/** `TenantStatements` on PostgreSQL. */
export function tenantStatements(database: Database, names: Names): TenantStatements {
  return {
    async walkTenants(query) {
      return (await execute(database, walkTenants(names, { ...query, ...query.from }, query.probing))).rows;
    },
    async admit(lane, messages, max) {
      const values = { ...lane, ...leasesOf(messages), tenants: messages.map(({ tenant }) => tenant), max };
      return (await execute(database, admit(names, values))).rows;
    },
    async secondsToNextTurn(lane, maxPerTenant) {
      const { rows } = await execute(database, nextTurn(names, { ...lane, maxPerTenant }));
      return numberOrUndefined(rows[0]?.['seconds']);
    },
    async holdTenant(lane, { tenant, seconds }) {
      await execute(database, hold(names, { ...lane, tenant, seconds }));
    },
  };
}
