/**
 * Finds where a script for psql must be cut, so that its own transactions undo only what they contain. Within one call,
 * a BEGIN takes in the statements before it, and a ROLLBACK without a BEGIN undoes them.
 */
import { firstTokens, wordOf } from '../../engines/postgres/driver/tx/tokens.ts';
import type { Step } from './script.ts';

export interface Blocks {
  /** The statements before which the script must commit. */
  readonly cuts: ReadonlySet<Step>;
  /** The statement that began a transaction which the script never ends. */
  readonly unended: Step | undefined;
}

/** A block that commits needs no cut, and may rely on an earlier `ON COMMIT DROP` or `SET LOCAL`. */
export function blocksOf(statements: readonly Step[]): Blocks {
  const cuts = new Set<Step>();
  let open: Step | undefined;
  let hasWork = false;
  for (const statement of statements) {
    const words = firstTokens(statement.sql, 4).map(wordOf);
    const control = controlOf(words);
    if (control === 'begin') open ??= statement;
    if (control === undefined && open && words[0] !== '') hasWork = true;
    if (control === undefined || control === 'begin') continue;
    if (control === 'rollback') cuts.add(open ?? statement);
    open = words.includes('chain') && !words.includes('no') ? statement : undefined;
    hasWork = false;
  }
  if (open) cuts.add(open);
  return { cuts, unended: hasWork ? open : undefined };
}

function controlOf(words: readonly string[]): 'begin' | 'commit' | 'rollback' | undefined {
  const [first, second] = words;
  if (first === 'begin' || first === 'start') return 'begin';
  if (first === 'commit' || first === 'end') return 'commit';
  if (first === 'abort' || (first === 'rollback' && !words.includes('to'))) return 'rollback';
  // A prepared transaction may be rolled back later.
  return first === 'prepare' && second === 'transaction' ? 'rollback' : undefined;
}
