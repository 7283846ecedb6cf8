/** A `jobKey` belongs to one tenant at a time. It is stored as two keys: that of its jobs, and that of its schedule. */
import { characters } from '../../core/text.ts';
import { jobSource } from '../../message/job-key.ts';
import { columns } from '../../message/limits.ts';
import { runType } from '../../message/schedule.ts';
import { keyOf } from '../store/keys.ts';
import { type JobKey, scheduleKeyOf } from '../store/new-row.ts';
import type { NewInboxRow } from '../store/store.ts';
import { refuseAsOtherTenants } from './ids.ts';

/** The key of a row's jobs, also if the row is their schedule. Undefined unless it has a `jobKey` and a tenant. */
function tenantsKeyOf({ job, tenant, consumer, messageType, partitionKey }: NewInboxRow): JobKey | undefined {
  if (!job || tenant === undefined || partitionKey === null) return undefined;
  return { consumer, source: jobSource(runType(messageType)), partitionKey };
}

/**
 * Both keys of a `jobKey` that has a tenant, which an add locks as a cancel does. Otherwise one tenant's job and another's
 * schedule could be added at once. A type that is too long for a schedule has only one key.
 */
export function bothKeysOf(row: NewInboxRow): JobKey[] {
  const key = tenantsKeyOf(row);
  return key ? [key, scheduleKeyOf(key)].filter(({ source }) => characters(source) <= columns.source) : [];
}

/** Refuses a list that has one `jobKey` for two tenants. The routines compare a row only with those that are stored. */
export function refuseSharedJobKeys(rows: readonly NewInboxRow[]): void {
  const tenants = new Map<string | undefined, string | undefined>();
  for (const row of rows) {
    const key = tenantsKeyOf(row);
    if (!key) continue;
    if ((tenants.get(keyOf(key)) ?? row.tenant) !== row.tenant) refuseAsOtherTenants(row);
    tenants.set(keyOf(key), row.tenant);
  }
}
