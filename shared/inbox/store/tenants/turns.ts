import { randomInt } from 'node:crypto';
import { textOrNull } from '../../../core/values.ts';
import type { ClaimQuery, Taken } from '../taken.ts';
import { Queue, type TakeShares } from './queue.ts';
import { type Kind, type Lines, Ring, type Waiting } from './ring.ts';
import { byTenant } from './shares.ts';
import type { Tenant, TenantStatements } from './statements.ts';

type Request = Omit<ClaimQuery, 'joining'>;

/** If all that a walk has found is locked, as by an import, the next one goes this many times as far. */
const WIDER = 8;

const ROWS_FIRST = ['rows', 'keys'] as const;
const KEYS_FIRST = ['keys', 'rows'] as const;

/**
 * Only the first kind of a claim can take a message that is large or must run alone, so each leads one of two claims.
 * Chance decides which. In a fixed order, a tenant's turn could always come when its kind is second, and every new process
 * would begin with the same kind.
 */
function nextLeaders(): readonly Kind[] {
  return randomInt(2) === 0 ? ROWS_FIRST : KEYS_FIRST;
}

/** Claims for a lane that has tenants. `../../README.md` describes the steps, under "Tenants take turns". */
export class Turns {
  readonly #ring: Ring;
  readonly #queues: Readonly<Record<Kind, Queue>>;
  /** The kind that goes first in each of the next claims. */
  #leaders = nextLeaders();
  /** The tenant of the last claim's message, if that must run alone. A busy worker gives it back, and must find it again. */
  #suspect: Tenant | undefined;

  constructor(engine: Pick<TenantStatements, 'walkTenants'>, take: Readonly<Record<Kind, TakeShares>>) {
    this.#ring = new Ring(engine);
    this.#queues = { rows: new Queue(take.rows), keys: new Queue(take.keys) };
  }

  /**
   * Adds the messages of the tenants that are next to `taken`.
   * @param leader the kind that must go first
   */
  async claim(request: Request, taken: Taken, leader?: Kind): Promise<void> {
    if (leader) this.#leaders = [leader];
    const { first = this.#suspect, passedOver = {} } = request.tenants ?? {};
    if (passedOver.rows !== undefined) this.#ring.returnTo('rows', passedOver.rows);
    if (passedOver.keys !== undefined) this.#ring.returnTo('keys', passedOver.keys);
    await this.#walkAndServe({ ...request, tenants: { ...request.tenants, first } }, taken);
    const suspect = taken.alone ? taken.rows[0] : undefined;
    this.#suspect = suspect && textOrNull(suspect['tenant']);
    if (suspect) this.#leaders = [suspect['partition_key'] == null ? 'rows' : 'keys'];
  }

  async #walkAndServe(request: Request, taken: Taken): Promise<void> {
    const { consumer, messageType, limit, probing = false, tenants = {} } = request;
    const { maxPerTenant, allowed, first } = tenants;
    const reused = first === undefined && !probing ? this.#ring.reuse() : undefined;
    if (reused && (await this.#serveAll(request, taken, reused))) return;
    for (let count = limit + (allowed?.size ?? 0); ; count *= WIDER) {
      const query = { consumer, messageType, count, maxPerTenant, probing };
      const lines = await (first === undefined ? this.#ring.walk(query) : this.#ring.walkFrom(first, query));
      if (await this.#serveAll(request, taken, lines)) return;
    }
  }

  /** Serves the tenants as far as the worker allows, and then fills its free slots. Returns false if the claim must look further. */
  async #serveAll(request: Request, taken: Taken, lines: Lines): Promise<boolean> {
    const { allowed = new Map<Tenant, number>(), freeSlots = 0 } = request.tenants ?? {};
    const allowedOf = ({ tenant }: Waiting): number => allowed.get(tenant) ?? Infinity;
    const isRestrained = (waiting: Waiting): boolean => allowedOf(waiting) < waiting.room;
    await this.#serveKinds(request, taken, lines, (waiting) => Math.min(waiting.room, allowedOf(waiting)));

    const hasRestrained = lines.rows.some(isRestrained) || lines.keys.some(isRestrained);
    if (hasRestrained) {
      const spare = { ...request, limit: Math.min(request.limit, freeSlots) };
      await this.#serveKinds(spare, taken, lines, (waiting) => (isRestrained(waiting) ? waiting.room : 0));
    }

    const hasTaken = taken.rows.length > 0;
    const waitsForSlot = hasRestrained && taken.rows.length >= freeSlots;
    taken.early ||= waitsForSlot || (hasTaken && !lines.complete);
    if (hasTaken && !taken.alone)
      this.#leaders = this.#leaders.length > 1 ? this.#leaders.slice(1) : nextLeaders();
    return hasTaken || waitsForSlot || lines.complete;
  }

  /** Gives each kind its part of the claim, by the number of its tenants. The second also gets what the first has left. */
  async #serveKinds(
    request: Request,
    taken: Taken,
    lines: Lines,
    roomOf: (waiting: Waiting) => number,
  ): Promise<void> {
    const lineOf = (kind: Kind): Waiting[] => {
      const had = byTenant(taken.rows);
      return lines[kind]
        .map((waiting) => ({ ...waiting, room: roomOf(waiting) - (had.get(waiting.tenant)?.length ?? 0) }))
        .filter(({ room }) => room > 0);
    };
    const [first, second] = this.#leaders[0] === 'keys' ? KEYS_FIRST : ROWS_FIRST;
    for (const kind of [first, second]) {
      const left = taken.rest(request)?.limit;
      if (left === undefined) return;
      const line = lineOf(kind);
      if (line.length === 0) continue;
      const behind = kind === first ? lineOf(second).length : 0;
      const places = Math.max(1, Math.floor((left * line.length) / (line.length + behind)));
      const last = await this.#queues[kind].serve(request, taken, line, places);
      // A claim out of turn must not move the ring back, or a tenant that always hangs would keep it from going round.
      if (last !== undefined && request.tenants?.first === undefined) this.#ring.moveTo(kind, last);
    }
  }
}
