import { crc32 } from 'node:zlib';
import type { ClaimedInboxMessage, InboxLane } from '../../shared/inbox/store/store.ts';
import type { Tenant } from '../../shared/inbox/store/tenants/statements.ts';
import { State } from '../../shared/message/message.ts';
import type { InboxRecord, InboxTables } from '../../shared/store-suite/memory/inbox-tables.ts';
import { now } from '../../shared/store-suite/memory/record.ts';

interface TenantRow {
  heldUntil: number;
  /** The leases that were admitted, some of which may have ended. */
  running: { readonly record: InboxRecord; readonly lockToken: string }[];
}

/** `relaybox_tenants`, with a row for each tenant of a type that has been held or capped. */
export class TenantTable {
  readonly #inbox: InboxTables;
  readonly #types = new Map<string, Map<Tenant, TenantRow>>();

  constructor(inbox: InboxTables) {
    this.#inbox = inbox;
  }

  hasRows({ messageType }: InboxLane): boolean {
    return this.#types.has(messageType);
  }

  isHeld({ messageType }: InboxLane, tenant: Tenant): boolean {
    return (this.#types.get(messageType)?.get(tenant)?.heldUntil ?? 0) > now();
  }

  hold(lane: InboxLane, { tenant, seconds }: { readonly tenant: string; readonly seconds: number }): void {
    const row = this.#upsert(lane, tenant);
    row.heldUntil = Math.max(row.heldUntil, now() + seconds * 1000);
  }

  /** Returns the tokens of the messages that fit. */
  admit(lane: InboxLane, messages: readonly ClaimedInboxMessage[], max: number): string[] {
    return [...Map.groupBy(messages, tenantOf)].flatMap(([tenant, own]) => {
      const row = this.#upsert(lane, tenant);
      const live = row.running.filter(isLive);
      const fitting = own.slice(0, Math.max(0, max - live.length));
      const added = fitting.map((each) => ({ ...each, record: this.#inbox.find(each) as InboxRecord }));
      row.running = [...live, ...added];
      return fitting.map(({ lockToken }) => lockToken);
    });
  }

  /** How many more of the tenant's messages may start, and when that grows. */
  roomOf({ messageType }: InboxLane, tenant: Tenant, max: number | undefined) {
    const row = this.#types.get(messageType)?.get(tenant);
    if (row && row.heldUntil > now()) return { room: 0, growsAt: row.heldUntil };
    if (tenant === null || max === undefined) return { room: Infinity, growsAt: Infinity };
    const ends = (row?.running ?? []).filter(isLive).map(({ record }) => record.lockedUntil);
    return { room: max - ends.length, growsAt: Math.min(...ends) };
  }

  #upsert({ messageType }: InboxLane, tenant: Tenant): TenantRow {
    const rows = this.#types.getOrInsert(messageType, new Map());
    return rows.getOrInsert(tenant, { heldUntil: 0, running: [] });
  }
}

/** True while a row has this lease. */
export function isLive({ record, lockToken }: TenantRow['running'][number]): boolean {
  return record.lockToken === lockToken && record.state === State.Processing && record.lockedUntil > now();
}

export function tenantOf({ tenant }: { readonly tenant?: string | undefined }): Tenant {
  return tenant ?? null;
}

/** The tenants in the order of the ring, once round from `start`. */
export function ringFrom(start: Tenant, tenants: Iterable<Tenant>): Tenant[] {
  const hashOf = (tenant: Tenant) => (tenant === null ? 0 : crc32(tenant));
  const distance = (tenant: Tenant) => (hashOf(start) - hashOf(tenant)) >>> 0;
  return [...new Set(tenants)].sort((a, b) => distance(a) - distance(b));
}
