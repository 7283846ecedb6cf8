import type { Lock } from './locks.ts';

/** The locks that one transaction takes, in order. Row versions are off, which is the case with more waiting. */
export interface Actor {
  readonly name: string;
  /** A `claim` finds work for a whole lane. An `operator` has a lock timeout or a low deadlock priority. */
  readonly role: 'claim' | 'worker' | 'operator';
  readonly locks: readonly Lock[];
}

const keeps = (lock: Lock) => lock.until !== 'read';
const waits = (lock: Lock) => !lock.skips && !lock.once && lock.mode !== '-' && lock.mode !== 'new';
const wide = (lock: Lock) => lock.rows === 'range' || lock.rows === 'all';
const onMessages = (lock: Lock) => lock.table === 'outbox' || lock.table === 'inbox';
const place = (lock: Lock) => `${lock.table}.${lock.index}`;

/** Transactions that are not ours to hurry, each with the locks that would meet it. */
const strangers: Record<string, (lock: Lock) => boolean> = {
  'an open producer': (lock) => lock.table === 'outbox' && wide(lock) && !lock.narrow,
  'a script that edits a message': (lock) => onMessages(lock) && !lock.covered,
  'a purge': (lock) =>
    onMessages(lock) && wide(lock) && !lock.narrow && !(lock.table === 'inbox' && lock.covered),
  'another relay’s settle': (lock) => lock.table === 'leases',
};

/** Rule 1. A claim waits for no stranger, except at rows it has leased: one open transaction would stop the lane. */
function hostages({ name, role, locks }: Actor): string[] {
  if (role !== 'claim') return [];
  return Object.entries(strangers).flatMap(([stranger, meets]) =>
    locks
      .filter((lock) => waits(lock) && !lock.own && meets(lock))
      .map((lock) => `wait: ${name} waits at ${place(lock)} for ${stranger}`),
  );
}

/** Rule 2. Whatever decides a key's order must notice a committed row that a script has locked. */
function passedOver({ name, role, locks }: Actor): string[] {
  const decidesOrder = (lock: Lock) => name === 'read' || (role !== 'operator' && lock.index === 'key');
  return locks
    .filter((lock) => decidesOrder(lock) && lock.skips && !lock.covered && !lock.reports)
    .map((lock) => `order: ${name} passes over a locked row at ${place(lock)}`);
}

/** Rule 3. A claim locks no more than it takes, or the next claim skips free rows. */
function starves(one: Actor, other: Actor): string[] {
  const skipped = (held: Lock) =>
    other.locks.some((lock) => lock.skips && keeps(lock) && lock.table === held.table);
  return one.locks
    .filter((lock) => keeps(lock) && lock.rows === 'all' && skipped(lock))
    .map((lock) => `starved: ${one.name} locks all of ${place(lock)}, and ${other.name} gets nothing`);
}

/** A moment at which an actor holds one lock and waits for another. */
interface Moment {
  readonly actor: Actor;
  readonly held: Lock;
  readonly wanted: Lock;
}

function moments(actor: Actor): Moment[] {
  return actor.locks.flatMap((wanted, at) => {
    const earlier = actor.locks.slice(0, at).filter(keeps);
    // Going back to rows that it has locked by primary key, it waits for nothing.
    const again = earlier.some((lock) => place(lock) === place(wanted) && lock.mode !== 'new');
    if (!waits(wanted) || (again && !wide(wanted))) return [];
    const held = keeps(wanted) && wanted.rows !== 'one' ? [...earlier, wanted] : earlier;
    return held.map((lock) => ({ actor, held: lock, wanted }));
  });
}

/** A message is behind a gate once the actor has locked its bucket's lease or its key. The gate of traffic is its bookmark. */
function gated({ locks }: Actor, lock: Lock): boolean {
  const gate = { outbox: 'leases', inbox: 'keys', traffic: 'bookmark' }[lock.table];
  return locks.slice(0, locks.indexOf(lock)).some((earlier) => earlier.table === gate && keeps(earlier));
}

/** Whether the first one's wait can be for the second one's lock. */
function blockedBy({ actor, wanted }: Moment, { actor: holder, held }: Moment): boolean {
  if (wanted.table !== held.table || (wanted.mode === 'S' && held.mode === 'U')) return false;
  if (held.mode === 'new' && onMessages(held) && wanted.mode !== 'S') return false;
  // Two transactions are never behind the same gate.
  if (gated(actor, wanted) && gated(holder, held)) return false;
  // A transaction that never touches a key works on the inbox's other rows.
  const keyed = ({ locks }: Actor) => locks.some(({ table }) => table === 'keys');
  return wanted.table !== 'inbox' || keyed(actor) === keyed(holder);
}

/**
 * Rule 4. No two transactions wait for each other. Not covered: a requeue or discard of several unkeyed inbox rows counts as
 * gated, but can cross another command or a settle on the same rows. The victim runs again.
 */
function cycles(one: Actor, other: Actor): string[] {
  const pairs = moments(one).flatMap((a) => moments(other).map((b) => [a, b] as const));
  return pairs
    .filter(([a, b]) => blockedBy(a, b) && blockedBy(b, a) && !harmless(a, b))
    .map(([a, b]) => `cycle: ${one.name} waits at ${place(a.wanted)}, ${other.name} at ${place(b.wanted)}`);
}

function harmless(a: Moment, b: Moment): boolean {
  const locks = [a.held, a.wanted, b.held, b.wanted];
  if (!locks.every((lock) => place(lock) === place(a.held))) return false;
  // A lease passes from an older token to a newer one, so only the older can list a row that the other owns.
  return locks.every((lock) => lock.rows === 'ascending') || locks.every((lock) => lock.own);
}

/**
 * Rule 5. A report waits for no open job, which keeps the keys and the messages that it has added locked. `show` may wait for
 * the message that it was asked for, and a repair for the rows that it changes.
 */
export function waitsForJobs({ name, locks }: Actor): string[] {
  if (locks.some(keeps)) return [];
  const meetsJob = (lock: Lock) =>
    lock.table === 'keys' || (onMessages(lock) && wide(lock) && name !== 'show');
  return locks
    .filter((lock) => waits(lock) && meetsJob(lock))
    .map((lock) => `wait: ${name} waits at ${place(lock)} for an open job`);
}

/** Checks every actor alone, and every pair, including each actor with a second copy of itself. */
export function findings(actors: readonly Actor[]): string[] {
  const found = actors.flatMap((one, at) => [
    ...hostages(one),
    ...passedOver(one),
    ...actors.flatMap((other) => starves(one, other)),
    ...actors.slice(at).flatMap((other) => cycles(one, other)),
  ]);
  return [...new Set(found)].sort();
}
