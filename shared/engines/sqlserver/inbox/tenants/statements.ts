import { numberOrUndefined } from '../../../../core/values.ts';
import type { TenantStatements } from '../../../../inbox/store/tenants/statements.ts';
import { digestOf } from '../../digest.ts';
import { retried } from '../../driver/connection-errors.ts';
import type { Database } from '../../driver/database.ts';
import type { Names } from '../../names.ts';
import { admit, hold } from './limits.ts';
import { justBefore } from './ring.ts';
import { nextTurn, walkTenants } from './walk.ts';

/** `TenantStatements` on SQL Server. */
export function tenantStatements(database: Database, names: Names): TenantStatements {
  return {
    async walkTenants({ consumer, messageType, from, count, maxPerTenant = null, probing }) {
      const starts = [justBefore(from.rows), justBefore(from.keys)];
      const values = [digestOf(consumer, messageType), ...starts, count, maxPerTenant];
      return (await database.query(walkTenants(names, probing), values)).rows;
    },
    async admit({ consumer, messageType }, messages, max) {
      const leases = messages.map(({ tenant, rowId: id, lockToken: token }, place) => ({
        tenant,
        id,
        token,
        place,
      }));
      const values = [digestOf(consumer, messageType), JSON.stringify(leases), max];
      return (await retried(() => database.query(admit(names), values))).rows;
    },
    async secondsToNextTurn({ consumer, messageType }, maxPerTenant) {
      const values = [digestOf(consumer, messageType), maxPerTenant ?? null];
      const { rows } = await database.query(nextTurn(names), values);
      return numberOrUndefined(rows[0]?.['seconds']);
    },
    async holdTenant({ consumer, messageType }, { tenant, seconds }) {
      await retried(() =>
        database.query(hold(names), [digestOf(consumer, messageType), tenant, seconds * 1000]),
      );
    },
  };
}
