/**
 * The statements that an engine gives to the real `Claimer`, on the in-memory tables. The in-memory store has a claim of
 * its own, which would hide the faults of the one that the engines share.
 */
import { randomUUID } from 'node:crypto';
import type { DriverRow } from '../../shared/core/values.ts';
import type { ClaimStatements, FollowerQuery } from '../../shared/inbox/store/claim.ts';
import type { KeyLeases } from '../../shared/inbox/store/claim-keys.ts';
import type { KeyLease } from '../../shared/inbox/store/keys.ts';
import { type FailureRow, ON_FAILED_TRIES, type SettleStatements } from '../../shared/inbox/store/settle.ts';
import type { InboxLane } from '../../shared/inbox/store/store.ts';
import type { SurveyStatements } from '../../shared/inbox/store/survey.ts';
import type { ClaimQuery } from '../../shared/inbox/store/taken.ts';
import type { Share, WalkQuery } from '../../shared/inbox/store/tenants/statements.ts';
import { State } from '../../shared/message/message.ts';
import { laneName } from '../../shared/store-suite/memory/inbox-claim.ts';
import { MemoryInboxStore } from '../../shared/store-suite/memory/inbox-store.ts';
import { type InboxRecord, isLeased } from '../../shared/store-suite/memory/inbox-tables.ts';
import { change, now } from '../../shared/store-suite/memory/record.ts';
import type { Process } from './clock.ts';
import { ringFrom, tenantOf } from './tenant-table.ts';
import type { Lease, World } from './world.ts';

/** Runs one statement in the database. */
export type Call = <T>(method: string, args: unknown[], run: () => Promise<T>) => Promise<T>;

/** The statements of one process. Each is a call over the network. */
export function claimStatements(
  world: World,
  process: Process,
  call: Call,
): ClaimStatements & SettleStatements & SurveyStatements {
  const server = new Server(world, process);
  const remote =
    <Args extends unknown[], T>(name: string, run: (...args: Args) => T | Promise<T>) =>
    (...args: Args) =>
      call(`inbox.${name}`, args, async () => await run(...args));
  const noSql = { query: () => Promise.reject(new Error('The simulation runs no SQL')) };
  return {
    claimUnkeyed: remote('claimUnkeyed', (query) => server.claimUnkeyed(query)),
    leaseKeys: remote('leaseKeys', (query) => server.leaseKeys(query)),
    leaseLockedKey: async () => [],
    lockedKeys: async () => [],
    isLockTimeout: () => false,
    claimHeads: remote('claimHeads', (query, keys) => server.claimHeads(query, keys)),
    claimFollowers: remote('claimFollowers', (query) => server.claimFollowers(query)),
    walkTenants: remote('walkTenants', (query) => server.walkTenants(query)),
    holdTenant: remote('holdTenant', (lane, hold) => world.tenants.hold(lane, hold)),
    admit: remote('admit', (lane, messages, max) =>
      world.tenants.admit(lane, messages, max).map((token) => ({ lock_token: token })),
    ),
    secondsToNextTurn: remote('secondsToNextTurn', (lane, max) => server.secondsToNextTurn(lane, max)),
    takeProbe: remote('takeProbe', (lane, holdMs) => server.takeProbe(lane, holdMs)),
    markAvailable: remote('markAvailable', (lane) => server.markAvailable(lane)),
    // A run never changes its `onFailedKey`.
    noteClaim: remote('noteClaim', () => false),
    noteClaims: remote('noteClaims', (consumer, types) =>
      types.map(({ messageType }) => ({
        message_type: messageType,
        start_log: world.inbox.startLogs.get(laneName({ consumer, messageType })),
      })),
    ),
    survey: remote('survey', (consumer, types) =>
      Promise.all(types.map((messageType) => server.survey({ consumer, messageType }))),
    ),
    applyKeyPolicy: async () => ({ rows: [], nextTypes: [] }),
    failing: (rows) => async () => ({ rows: server.fail(rows) }),
    releasing: (messages) => async () => ({
      rows: (await server.release(messages)).settled.map((id) => ({ id })),
    }),
    write: remote('write', (write) => write(noSql)),
    writeUnderKeys: remote('writeUnderKeys', async (keys, write) => {
      const { rows } = await write(noSql);
      return { rows, nextTypes: server.giveBack(keys) };
    }),
  };
}

type Search = InboxLane & Pick<ClaimQuery, 'limit'> & Partial<ClaimQuery>;

class Server extends MemoryInboxStore {
  readonly #world: World;
  readonly #process: Process;

  constructor(world: World, process: Process) {
    super(world.inbox);
    this.#world = world;
    this.#process = process;
  }

  claimUnkeyed(query: ClaimQuery): DriverRow[] {
    if (this.#meetsTenant(query, false)) return [{ has_tenants: true }];
    return choose(this.#search(query, false), query).map((record) =>
      this.#lease(record, query, newLease(query)),
    );
  }

  /** These tables have no locks, so no key is skipped. */
  leaseKeys(query: ClaimQuery): KeyLeases {
    if (this.#meetsTenant(query, true)) return { leased: [], skipped: [], hasTenants: true };
    const leased = this.#search(query, true)
      .slice(0, query.limit)
      .map(({ row: { consumer, source, partitionKey } }) => {
        const lease = newLease(query);
        this.#world.keyLeases.set(partitionKey, lease);
        return { consumer, source, partitionKey: String(partitionKey), lockToken: lease.lockToken };
      });
    return { leased, skipped: [] };
  }

  /** From here on, the head's lease stands for its key's. */
  claimHeads(query: ClaimQuery, keys: readonly KeyLease[]): DriverRow[] {
    const { keyLeases, tenants } = this.#world;
    const heads = this.#heads(true).filter(({ row, nextAt }) => {
      const lease = this.#keyLease(row.partitionKey);
      const ours = keys.some(({ lockToken }) => lockToken === lease?.lockToken);
      const isDue = row.messageType === query.messageType && (nextAt ?? 0) <= now();
      return ours && isDue && !tenants.isHeld(query, tenantOf(row));
    });
    const turnOf = ({ row }: InboxRecord) => keys.findIndex((key) => key.partitionKey === row.partitionKey);
    heads.sort(query.shares ? (a, b) => turnOf(a) - turnOf(b) : claimOrder(query));
    return choose(heads, query).map((head) => {
      const lease = keyLeases.get(head.row.partitionKey) as Lease;
      keyLeases.delete(head.row.partitionKey);
      return this.#lease(head, query, lease);
    });
  }

  /** Ends the leases of keys, and returns the types of their heads. */
  giveBack(keys: readonly KeyLease[]): string[] {
    return keys.flatMap(({ partitionKey, lockToken }) => {
      if (this.#keyLease(partitionKey)?.lockToken === lockToken) this.#world.keyLeases.delete(partitionKey);
      return this.#heads(true).find(({ row }) => row.partitionKey === partitionKey)?.row.messageType ?? [];
    });
  }

  claimFollowers(query: FollowerQuery): DriverRow[] {
    const untried = ({ row, state, lostLeases, lastError }: InboxRecord) =>
      row.messageType === query.messageType &&
      state === State.Pending &&
      lostLeases === 0 &&
      lastError === null;
    const placed = query.heads.flatMap(({ rowId, lockToken }) => {
      const head = this.#stillLeased(rowId, lockToken);
      if (!head) return [];
      const behind = this.#ofKey(head).filter(({ sequence }) => sequence > head.sequence);
      const end = behind.findIndex((record) => !untried(record) || record.row.tenant !== head.row.tenant);
      const unbroken = behind.slice(0, end < 0 ? query.depth : Math.min(end, query.depth));
      return unbroken.map((record, place) => ({ record, place, lockToken, lockedUntil: head.lockedUntil }));
    });
    return placed
      .sort((a, b) => a.place - b.place)
      .slice(0, query.limit)
      .sort((a, b) => a.record.sequence - b.record.sequence)
      .map(({ record, lockToken, lockedUntil }) => this.#lease(record, query, { lockToken, lockedUntil }));
  }

  /** Like the engines' walk, it takes no lock, so it also finds a job that an open cancel has locked. */
  walkTenants(query: WalkQuery): DriverRow[] {
    if (!this.#isActive(query)) return [];
    return [false, true].flatMap((keyed) => {
      const due = this.#unleased(query, keyed).filter(({ nextAt }) => (nextAt ?? 0) <= now());
      const waiting = due.map(({ row }) => tenantOf(row));
      return ringFrom(query.from[keyed ? 'keys' : 'rows'], waiting)
        .map((tenant) => ({ tenant, ...this.#world.tenants.roomOf(query, tenant, query.maxPerTenant) }))
        .filter(({ room }) => room > 0)
        .slice(0, query.count)
        .map(({ tenant, room }) => ({ tenant, keyed, room: room === Infinity ? null : room }));
    });
  }

  secondsToNextTurn(lane: InboxLane, max: number | undefined): number | undefined {
    const { tenants } = this.#world;
    if (!this.#isActive(lane) || !tenants.hasRows(lane)) return 0;
    const times = [...this.#entries(lane, false), ...this.#entries(lane, true)].map((entry) => {
      if ((entry.nextAt ?? 0) > now()) return Number(entry.nextAt);
      const { room, growsAt } = tenants.roomOf(lane, tenantOf(entry.row), max);
      if (room <= 0) return growsAt;
      const lease = this.#keyLease(entry.row.partitionKey) ?? this.#ofKey(entry).find(isLeased);
      return Math.max(now(), lease?.lockedUntil ?? 0);
    });
    return times.length === 0 ? undefined : (Math.min(...times) - now()) / 1000;
  }

  takeProbe(lane: InboxLane, holdMs: number): DriverRow | undefined {
    const outage = this.tables.outages.get(laneName(lane));
    if (!outage || outage.until > now() || this.#held(lane)) return undefined;
    outage.until = now() + holdMs;
    const ready = [...this.#heads(false), ...this.#heads(true)]
      .filter(({ row }) => row.messageType === lane.messageType)
      .flatMap(({ nextAt, sequence }) => (nextAt === null ? sequence : []))
      .sort((a, b) => a - b);
    return { failures: outage.failures, lowest: ready[0], highest: ready.at(-1) };
  }

  async survey(lane: InboxLane): Promise<DriverRow> {
    const probeAt = this.tables.outages.get(laneName(lane))?.until ?? Infinity;
    const hasFree = [false, true].some((keyed) => this.#search({ ...lane, limit: 1 }, keyed).length > 0);
    const due = hasFree || (probeAt <= now() && !this.#held(lane));
    return { message_type: lane.messageType, due, seconds: await this.secondsToNextDue(lane) };
  }

  fail(rows: readonly FailureRow[]): DriverRow[] {
    return rows.flatMap((row) => {
      const record = this.#stillLeased(row.id, row.token);
      if (record) this.write(record, row);
      return record ? { id: row.id, ended: record.ended } : [];
    });
  }

  #meetsTenant(query: ClaimQuery, keyed: boolean): boolean {
    return !query.shares && this.#entries(query, keyed).some(({ row }) => row.tenant !== undefined);
  }

  /** The due entries that a statement locks, in the order in which it takes them. */
  #search(query: Search, keyed: boolean): InboxRecord[] {
    if (!this.#isActive(query)) return [];
    const { inbox, tenants } = this.#world;
    const free = this.#unleased(query, keyed).filter((entry) => !inbox.isBeingCancelled(entry));
    if (!query.shares) return fronts(free, query).sort(claimOrder(query));
    const candidates = free.filter((entry) => keyed || !query.joining || !lostLease(entry));
    const byTenant = Map.groupBy(candidates, ({ row }) => tenantOf(row));
    return query.shares
      .filter(({ tenant }) => !tenants.isHeld(query, tenant))
      .flatMap((share) =>
        fronts(byTenant.get(share.tenant) ?? [], { ...query, from: share.from, limit: share.places })
          .sort(this.#shareOrder(share))
          .slice(0, share.places),
      )
      .slice(0, query.limit);
  }

  #shareOrder({ readyFirst }: Share) {
    const dueAt = ({ nextAt }: InboxRecord) => (readyFirst ? (nextAt ?? -1) : 0);
    const queuedAt = (entry: InboxRecord) =>
      (entry.throttles ? entry.nextAt : null) ?? this.#world.inbox.createdAt(entry);
    return (a: InboxRecord, b: InboxRecord) =>
      dueAt(a) - dueAt(b) || queuedAt(a) - queuedAt(b) || a.sequence - b.sequence;
  }

  /** The lane's messages without a key, or the heads of its keys. */
  #entries({ messageType }: InboxLane, keyed: boolean): InboxRecord[] {
    return this.#heads(keyed).filter(({ row }) => row.messageType === messageType);
  }

  #unleased(lane: InboxLane, keyed: boolean): InboxRecord[] {
    const leased = new Set(this.tables.rows.filter(isLeased).map((record) => record.keyName ?? record));
    return this.#entries(lane, keyed).filter(
      (entry) => !this.#keyLease(entry.row.partitionKey) && !leased.has(entry.keyName ?? entry),
    );
  }

  #isActive(query: InboxLane & Pick<ClaimQuery, 'probing'>): boolean {
    return !this.#held(query) && (query.probing || !this.tables.outages.has(laneName(query)));
  }

  #keyLease(partitionKey: string | null): Lease | undefined {
    const lease = this.#world.keyLeases.get(partitionKey);
    return lease && lease.lockedUntil > now() ? lease : undefined;
  }

  #held(lane: InboxLane): boolean {
    const { paused, holds } = this.tables;
    return paused.has(laneName(lane)) || (holds.get(laneName(lane)) ?? 0) > now();
  }

  #stillLeased(rowId: string, lockToken: string): InboxRecord | undefined {
    return this.tables.rows.find(
      (record) => record.rowId === rowId && record.lockToken === lockToken && isLeased(record),
    );
  }

  #heads(keyed: boolean): InboxRecord[] {
    const seen = new Set<string | undefined>();
    return this.tables.rows.filter(({ state, blocksKey, keyName }) => {
      if ((state >= State.Processed && !blocksKey) || keyed !== (keyName !== undefined)) return false;
      if (keyed && seen.has(keyName)) return false;
      seen.add(keyName);
      return !blocksKey;
    });
  }

  #ofKey(record: InboxRecord): InboxRecord[] {
    return record.keyName === undefined ? [record] : this.tables.key(record);
  }

  #lease(
    record: InboxRecord,
    { maxRetries = record.row.maxRetries }: Pick<ClaimQuery, 'maxRetries'>,
    lease: Lease,
  ): DriverRow {
    const { row, retryCount, lostLeases, finalAttempt = null } = record;
    const [alone, expired] = [lostLease(record), record.state === State.Processing];
    const usedUp =
      finalAttempt === null
        ? lostLeases > 0 && retryCount > maxRetries
        : retryCount >= finalAttempt + ON_FAILED_TRIES;
    const exhausted = expired && usedUp;
    change(record, {
      ...lease,
      state: State.Processing,
      retryCount: retryCount + Number(!exhausted),
      ...(expired && { lostLeases: lostLeases + 1, wasUnavailable: false, throttles: 0 }),
    });
    const message = this.#world.message(row.externalMessageId);
    this.#world.emit('leased', message, this.#process, exhausted);
    return {
      id: record.rowId,
      lock_token: record.lockToken,
      consumer: row.consumer,
      source: row.source,
      external_message_id: row.externalMessageId,
      message_type: row.messageType,
      payload: row.payload,
      headers: JSON.stringify(row.headers ?? {}),
      correlation_id: row.correlationId,
      partition_key: row.partitionKey,
      tenant: row.tenant,
      retry_count: record.retryCount,
      max_retries: maxRetries,
      lost_leases: record.lostLeases,
      sequence: record.sequence,
      created_at: new Date(Date.now() - now() + message.addedAt).toISOString(),
      replays: record.replays,
      final_attempt: finalAttempt,
      last_error: record.lastError,
      was_unavailable: String(record.wasUnavailable),
      throttles: record.throttles,
      waits: record.waits,
      waited: record.nextAt !== null,
      bytes: row.payload.length,
      alone,
      exhausted,
    };
  }
}

function lostLease({ state, lostLeases }: InboxRecord): boolean {
  return state === State.Processing || lostLeases > 0;
}

/** A row that has never failed is *ready*, and is found by its sequence. The others are found by their due time. */
function fronts(free: readonly InboxRecord[], { limit, probing, from }: Search): InboxRecord[] {
  const ready = free.filter(({ nextAt, sequence }) => nextAt === null && sequence >= Number(from ?? 0));
  const waited = free
    .filter(({ nextAt }) => nextAt !== null && nextAt <= now() && !(probing && from !== undefined))
    .sort((a, b) => Number(a.nextAt) - Number(b.nextAt));
  return [...ready.slice(0, limit), ...waited.slice(0, limit)];
}

function claimOrder({ readyFirst }: Pick<ClaimQuery, 'readyFirst'>) {
  const dueAt = ({ nextAt }: InboxRecord) => (readyFirst ? (nextAt ?? -1) : 0);
  return (a: InboxRecord, b: InboxRecord) => dueAt(a) - dueAt(b) || a.sequence - b.sequence;
}

/** The first row that must run alone, or else as many as the limit allows. */
function choose(due: readonly InboxRecord[], { joining, limit, shares }: ClaimQuery): InboxRecord[] {
  const alone = joining ? undefined : due.find(lostLease);
  const chosen = alone ? [alone] : due.filter((record) => !lostLease(record)).slice(0, limit);
  return shares ? chosen : chosen.sort((a, b) => a.sequence - b.sequence);
}

function newLease({ leaseMs }: ClaimQuery): Lease {
  return { lockToken: randomUUID(), lockedUntil: now() + leaseMs };
}
