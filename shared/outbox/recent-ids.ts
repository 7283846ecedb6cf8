/** What this process last added under its ids. The outbox cannot say, because a producer's login may not read its rows. */
import { warnOnce } from '../core/warn.ts';
import type { OutboxRow } from '../message/message.ts';

/** Tells one outbox table from the others of this process. Undefined in the application's own transaction, which may be in any database. */
export type Place = string | undefined;

interface Use {
  readonly place: Place;
  /** The type and the destination. Payloads are not compared, because a repeated request may carry a new time. */
  readonly kind: string;
}

const MAX_IDS = 1_000;
const MAX_USES_OF_AN_ID = 8;

/** Oldest first. An id keeps its earlier uses, because a later one may have rolled back, or be in another database. */
const usesById = new Map<string, readonly Use[]>();

export function rememberIds(added: readonly OutboxRow[], place: Place): void {
  for (const row of added.slice(-MAX_IDS)) {
    const key = keyOf(row);
    const kind = kindOf(row);
    const others = usesById.get(key)?.filter((use) => use.place !== place || use.kind !== kind) ?? [];
    usesById.delete(key);
    usesById.set(key, [{ place, kind }, ...others].slice(0, MAX_USES_OF_AN_ID));
  }
  for (const key of usesById.keys()) {
    if (usesById.size <= MAX_IDS) break;
    usesById.delete(key);
  }
}

export function warnIfIdWasReused(skipped: OutboxRow, place: Place): void {
  const uses = usesById.get(keyOf(skipped))?.filter((use) => mayBeSame(use.place, place)) ?? [];
  const [latest] = uses;
  if (!latest) return;
  const kind = kindOf(skipped);
  if (uses.some((use) => use.kind === kind)) return;
  warnOnce(
    `outbox.add skipped ${kind}, because this process has added ${latest.kind} with the same id. The skipped message is never sent. Give each message its own id, as with messageId(orderId, messageType, destination). If only the first one must be sent, ignore this warning.`,
    { code: 'RELAYBOX_REUSED_ID', topic: 'reused id' },
  );
}

function mayBeSame(one: Place, other: Place): boolean {
  return one === other || one === undefined || other === undefined;
}

// `JSON.stringify` also copies. A string that was cut from an imported file would keep all of that file in memory.
function keyOf({ id }: OutboxRow): string {
  return JSON.stringify(id);
}

function kindOf({ messageType, destination }: OutboxRow): string {
  return `${JSON.stringify(messageType)} for ${JSON.stringify(destination)}`;
}
