import { keyOf } from '../store/keys.ts';
import type { NewInboxRow } from '../store/store.ts';

/**
 * Maps each row of a list to the row that is sent for it. The keyed jobs of one key share one, which has the effect of
 * them all. In the database, each replacement would read the dead rows of all before it.
 */
export function lastOfEachKey(rows: readonly NewInboxRow[]): Map<NewInboxRow, NewInboxRow> {
  const keys = rows.map((row) => row.job && keyOf(row));
  const last = new Map<string | undefined, NewInboxRow>();
  for (const [index, row] of rows.entries()) {
    if (!row.job) continue;
    const earlier = last.get(keys[index]);
    last.set(keys[index], earlier ? replacing(row, earlier) : row);
  }
  return new Map(rows.map((row, index) => [row, last.get(keys[index]) ?? row]));
}

function replacing(row: NewInboxRow, earlier: NewInboxRow): NewInboxRow {
  const timed = row.keepsTime ? withEarlierTime(row, earlier) : row;
  return row.tenant === undefined && earlier.tenant !== undefined
    ? { ...timed, tenant: earlier.tenant }
    : timed;
}

/** Only the database's clock can compare a delay with a time, so the row keeps the earliest of each. */
function withEarlierTime(row: NewInboxRow, earlier: NewInboxRow): NewInboxRow {
  const { delaySeconds: _, sendAt: __, keepsTime: ___, ...dueNow } = row;
  const both = [row, earlier];
  if (both.some(({ delaySeconds, sendAt }) => delaySeconds === undefined && sendAt === undefined))
    return dueNow;
  const [delaySeconds] = both.flatMap((each) => each.delaySeconds ?? []).sort((a, b) => a - b);
  const [sendAt] = both.flatMap((each) => each.sendAt ?? []).sort();
  return {
    ...dueNow,
    ...(delaySeconds !== undefined && { delaySeconds }),
    ...(sendAt !== undefined && { sendAt }),
    ...(earlier.keepsTime && { keepsTime: true }),
  };
}
