/**
 * Finds where a script for psql must be cut, so that its own transactions undo only what they contain. Within one call,
 * a BEGIN takes in the statements before it, and a ROLLBACK without a BEGIN undoes them.
 */
import { firstTokens, wordOf } from '../../engines/postgres/tokens.ts';
import type { Step } from './script.ts';

export interface Blocks {
  /** The statements before which the script must commit. */
  readonly cuts: ReadonlySet<Step>;
  /** What the script loses. Each follows the script's name. */
  readonly warnings: readonly string[];
}

/** What lasts only until the next commit. A wrong match costs a cut and gives a warning. */
const UNTIL_COMMIT =
  /\bon\s+commit\s+(?:drop|delete)\b|\bset\s+(?:local|constraints)\b|\bset_config\s*\(|^declare\b/i;

/**
 * A block that commits needs no cut. A block that may rely on an earlier `ON COMMIT DROP` or `SET LOCAL` gets none.
 * @param oneByOne Each statement outside a block commits, so no block can rely on such a statement.
 */
export function blocksOf(statements: readonly Step[], oneByOne: boolean): Blocks {
  const cuts = new Set<Step>();
  const warnings: string[] = [];
  let open: Step | undefined;
  let needed: Step | undefined;
  let hasWork = false;
  function cutBefore(start: Step): void {
    if (!needed || !hasWork) cuts.add(start);
    else
      warnings.push(
        `rolls back the transaction at line ${start.line}, and with it the uncommitted statements before that line. Relaybox cannot commit them first, because the effect of line ${needed.line} would end. To keep them, put a COMMIT before line ${start.line}.`,
      );
  }
  for (const statement of statements) {
    const words = firstTokens(statement.sql, 4).map(wordOf);
    const control = controlOf(words);
    if (control === 'begin') open ??= statement;
    if (control === undefined && open && words[0] !== '') hasWork = true;
    if (!open && !oneByOne && UNTIL_COMMIT.test(statement.sql)) needed ??= statement;
    if (control === undefined || control === 'begin') continue;
    if (control === 'rollback') cutBefore(open ?? statement);
    open = words.includes('chain') && !words.includes('no') ? statement : undefined;
    needed = undefined;
    hasWork = false;
  }
  if (open && hasWork)
    warnings.push(
      `begins a transaction at line ${open.line} and never ends it, so everything after that line is rolled back. If those changes must stay, end it with COMMIT.`,
    );
  if (open) cutBefore(open);
  return { cuts, warnings };
}

export function controlOf(words: readonly string[]): 'begin' | 'commit' | 'rollback' | undefined {
  const [first, second] = words;
  if (first === 'begin' || first === 'start') return 'begin';
  if (first === 'commit' || first === 'end') return 'commit';
  if (first === 'abort' || (first === 'rollback' && !words.includes('to'))) return 'rollback';
  // A prepared transaction may be rolled back later.
  return first === 'prepare' && second === 'transaction' ? 'rollback' : undefined;
}
