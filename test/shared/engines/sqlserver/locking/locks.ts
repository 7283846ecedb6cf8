import type { Names } from '../../../../../shared/engines/sqlserver/names.ts';
import { BOOKMARK_STEP } from '../../../../../shared/operations/port/traffic.ts';

/** What one reference to a table locks. All of it is read from the statement's text and the migrations. */
export interface Lock {
  readonly table: string;
  /** The kind of index that the statement names, such as `due`. `pk` if it names none. */
  readonly index: string;
  /** `-` reads dirty or from row versions. `new` is X on inserted rows. */
  readonly mode: '-' | 'S' | 'U' | 'X' | 'new';
  /** One row, a list in ascending order, a list in any order, a range, or all of a range because it is sorted afterwards. */
  readonly rows: 'one' | 'ascending' | 'list' | 'range' | 'all';
  readonly until: 'read' | 'statement' | 'commit';
  /** READPAST. */
  readonly skips: boolean;
  /** An outer join tells the caller which rows were skipped. */
  readonly reports: boolean;
  /** The index has every column used, so the row itself is not touched. */
  readonly covered: boolean;
  /** A forced seek keeps it away from rows that are due at once, and so from what producers insert. */
  readonly narrow: boolean;
  /** It keeps locks only on rows that carry its own lease token. */
  readonly own: boolean;
  /** It runs only the first time a lane is used. */
  readonly once: boolean;
  /** Locks with the same number are held together. */
  readonly transaction: number;
}

/** The tables' names, and the script that creates their indexes. */
export interface Schema {
  readonly names: Names;
  readonly migrations: string;
}

/** The tables in which workers meet, with the column that picks one row. Lanes and workers are written a row at a time. */
const rowKeys = {
  outbox: 'Id',
  inbox: 'Id|Identity',
  keys: 'KeyDigest',
  tenants: 'Tenant',
  leases: 'Bucket',
  traffic: 'Digest',
} as const;

/** A table in a statement. */
interface Reference {
  readonly table: keyof typeof rowKeys;
  readonly alias: string;
  readonly hint: string;
  /** The batch up to here, and the statement up to here. */
  readonly earlier: string;
  readonly before: string;
  /** The rest of its subquery or statement. */
  readonly after: string;
}

/** The locks of a batch in the order it takes them. `inTransaction` says that the caller has begun one. */
export function locksOf(text: string, inTransaction: boolean, schema: Schema): Lock[] {
  // An INSERT names its table first, but reads before it writes.
  const position = (one: Reference) => one.earlier.split(';').length + (modeOf(one) === 'new' ? 0.5 : 0);
  const inOrder = references(text, schema.names).sort((a, b) => position(a) - position(b));
  return inOrder.map((reference) => {
    const { table, alias, hint, earlier, before, after } = reference;
    const index = indexOf(hint, schema);
    const mode = modeOf(reference);
    const open = inTransaction || earlier.lastIndexOf('BEGIN TRAN') > earlier.lastIndexOf('COMMIT TRAN');
    const used = `${before.slice(before.lastIndexOf('SELECT'))} ${after}`.matchAll(
      new RegExp(`\\b${alias}\\.(\\[\\w+\\]|\\*)`, 'g'),
    );
    const kept = open ? 'commit' : 'statement';
    // One row of the table of traffic, which guards the others as a key guards its messages.
    const isBookmark = table === 'traffic' && after.includes(`[Step] = ${BOOKMARK_STEP}`);
    return {
      table: isBookmark ? 'bookmark' : table,
      index: index?.kind ?? 'pk',
      mode,
      rows: isBookmark ? 'one' : rowsOf(reference, index?.keys),
      until: mode === '-' || mode === 'S' ? 'read' : kept,
      skips: hint.includes('READPAST'),
      reports: /LEFT (?:LOOP )?JOIN $/.test(before) && hint.includes('READPAST'),
      covered: index !== undefined && [...used].every(([, column = '']) => index.columns.includes(column)),
      narrow: hint.includes('[NextAttemptAtUtc])') && avoidsNewRows(reference),
      own:
        mode === 'X' &&
        !hint.includes('UPDLOCK') &&
        new RegExp(`(?:WHERE|AND) ${alias}\\.\\[LockToken\\] = `).test(after),
      once: before.includes('IF @missing > 0'),
      transaction: open ? 0 : earlier.split(';').length,
    };
  });
}

/** A name in quotes is only looked up in the catalog. */
function references(text: string, names: Names): Reference[] {
  const tables = Object.keys(rowKeys) as (keyof typeof rowKeys)[];
  return [...text.matchAll(/(?<!')(\[[^\]]*\]\.\[[^\]]*\])(?: AS (\w+))?( WITH \()?/g)].flatMap((match) => {
    const [whole, name, alias = '', hinted] = match;
    const table = tables.find((one) => names[one] === name);
    if (table === undefined) return [];
    const rest = text.slice(match.index + whole.length);
    const hint = hinted ? enclosed(rest) : '';
    const earlier = text.slice(0, match.index);
    const before = earlier.slice(earlier.lastIndexOf(';') + 1);
    return { table, alias, hint, earlier, before, after: enclosed(rest.slice(hinted ? hint.length + 1 : 0)) };
  });
}

/** The text up to the parenthesis that closes it, or to the end of its statement. */
function enclosed(text: string): string {
  let depth = 0;
  for (const { 0: mark, index } of text.matchAll(/[();]/g)) {
    depth += mark === '(' ? 1 : -1;
    if (mark === ';' || depth < 0) return text.slice(0, index);
  }
  return text;
}

function indexOf(hint: string, { migrations }: Schema) {
  const [, name, kind] = /(?:INDEX|FORCESEEK)\((\[[^\]]*_(\w+)\])/.exec(hint) ?? [];
  if (name === undefined) return undefined;
  const definition = migrations.split(`INDEX ${name} ON `)[1] ?? '';
  const [columns = '', keys = ''] = /\(([^)]*)\)(?:\s*INCLUDE \([^)]*\))?/.exec(definition) ?? [];
  return { kind, keys, columns };
}

function modeOf({ alias, hint, before }: Reference): Lock['mode'] {
  if (before.endsWith('INSERT INTO ')) return 'new';
  const outermost = before.split('(').length === before.split(')').length;
  if (outermost && new RegExp(`(?:UPDATE|DELETE) (?:TOP \\S+ )?(?:${alias}\\s|(?:FROM )?$)`).test(before))
    return 'X';
  if (hint.includes('UPDLOCK')) return 'U';
  return hint.includes('READUNCOMMITTED') || before.includes('is_read_committed_snapshot_on') ? '-' : 'S';
}

function rowsOf(reference: Reference, indexKeys = ''): Lock['rows'] {
  const { table, alias, hint, earlier, after } = reference;
  // Inside the loop that `ascending` writes.
  const looping = /WHILE @\w+ IS NOT NULL\s+BEGIN(?![\s\S]*\nEND;)/.test(earlier);
  if (modeOf(reference) === 'new') return looping ? 'ascending' : 'list';
  const picked = new RegExp(`\\b${alias}\\.\\[(?:${rowKeys[table]})\\] = (?:CONVERT\\(\\S+ )?(.)`).exec(
    after,
  )?.[1];
  if (picked !== undefined && hint.includes('FORCESEEK') && indexKeys === '') {
    if (picked !== '@') return 'list';
    return looping ? 'ascending' : 'one';
  }
  const order = new RegExp(`ORDER BY (?:IIF\\()?${alias}\\.(\\[\\w+\\])`).exec(
    `${reference.before.split('SELECT').at(-1)}${after}`,
  )?.[1];
  return order === undefined || `${indexKeys}[${rowKeys[table]}]`.includes(order) ? 'range' : 'all';
}

/** Producers insert keyed rows with `Parked`, `State` and `BlocksKey` all 0, and no next attempt. */
function avoidsNewRows({ before, after }: Reference): boolean {
  const combinations = /\(VALUES ([^A-Z]*) AS v [^\n]*\n[^\n]*$/.exec(before)?.[1] ?? '(0, 0, 0)';
  return after.includes('[NextAttemptAtUtc] >') || !combinations.includes('(0, 0, 0)');
}

/** A lock as one line of `locks.txt`. */
export function printed(lock: Lock): string {
  const flags = (['skips', 'reports', 'covered', 'narrow', 'own', 'once'] as const).filter(
    (flag) => lock[flag],
  );
  const cells = [
    lock.mode.padEnd(3),
    `${lock.table}.${lock.index}`.padEnd(15),
    lock.rows.padEnd(9),
    lock.until.padEnd(9),
  ];
  return [...cells, ...flags].join(' ').trimEnd();
}
