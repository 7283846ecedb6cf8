/** Recognises what the application's T-SQL does to the transaction. */

import type { Control } from '../../../../transaction/nesting.ts';
import { codeOf } from './code.ts';

/** A batch that starts by beginning or ending a transaction. `BEGIN TRY` and a ROLLBACK to a savepoint do not match. */
const CONTROL =
  /^[\s;]*(?:(begin)\s+(?:distributed\s+)?tran(?:saction)?\b|(commit|rollback(?!\s+tran(?:saction)?\s+[^\s;]))\b(?:\s+(?:tran(?:saction)?|work)\b)?)[\s;]*/is;

const SAVEPOINT = /\b(save|rollback)\s+tran(?:saction)?\s+(?:\[((?:[^\]]|\]\]){1,128})\]|([\w@#$]+))/gi;
/** A function cannot write on SQL Server, so a SELECT without these words changes and keeps nothing. */
const WRITES =
  /\b(?:into|insert|update|delete|merge|exec(?:ute)?|create|alter|drop|truncate|set|save|(?:hold|pag|row|tab|upd|x)lockx?|serializable)\b/i;
/** Ways to give the session a tenant or another user. */
const SETS = /\b(?:sp_set_session_context|set\s+context_info|exec(?:ute)?\s+as|setuser|sp_setapprole)\b/i;

/** A batch that only stores its code. */
const DEFINITION = /^[\s;]*(?:create\s+(?:or\s+alter\s+)?|alter\s+)(?:proc(?:edure)?|trigger)\b/i;
/** T-SQL needs no semicolons, but these words are reserved. The pattern matches quoted names too, to pass over them. */
const KEYWORDS =
  /"[^"]*"?|\[[^\]]*(?:\]\][^\]]*)*\]?|(?<![\p{L}\d_@#$.])(?:(begin)\s+(?:distributed\s+)?tran(?:saction)?|(commit|rollback(?!\s+tran(?:saction)?\s+[^\s;])|if|catch|goto))(?![\p{L}\d_@#$])/giu;

/** What a batch does to the transaction that it runs in. `alone` is true if it does nothing else. */
export function controlOf(text: string): { readonly control: Control; readonly alone: boolean } | undefined {
  const code = codeOf(text);
  const match = CONTROL.exec(code);
  if (match) return { control: (match[1] ?? match[2])?.toLowerCase() as Control, alone: match[0] === code };
  const control = DEFINITION.test(code) ? undefined : laterEnding(code);
  return control && { control, alone: false };
}

/**
 * A COMMIT after the batch's own BEGIN TRANSACTION ends only that nested one. A ROLLBACK after a condition is the usual
 * way to handle an error, and commits nothing. If it runs, the transaction's watch sees that.
 */
function laterEnding(code: string): Control | undefined {
  let begun = false;
  let conditional = false;
  for (const [, begin, other] of code.matchAll(KEYWORDS)) {
    const word = (begin ?? other)?.toLowerCase();
    if (word === 'commit' && !begun) return word;
    if (word === 'rollback' && !conditional) return word;
    begun ||= word === 'begin';
    conditional ||= word === 'if' || word === 'catch' || word === 'goto';
  }
  return undefined;
}

interface Savepoint {
  readonly control: Control;
  readonly name: string;
}

export interface SqlBatch {
  readonly writes: boolean;
  readonly sets: boolean;
  /**
   * It may take an application lock that outlives the transaction. A lock that only a procedure takes is not seen, and
   * stays until the connection is next used or closed.
   */
  readonly locksSession: boolean;
  /** Its rollback to an earlier batch's savepoint, or else the last savepoint that it makes. */
  readonly savepoint: Savepoint | undefined;
}

/** @param text undefined for a request whose text we do not see */
export function batchOf(text: string | undefined): SqlBatch {
  const code = codeOf(text ?? '');
  const first = firstCommands(code);
  return {
    writes: !/^[\s;(]*(?:select|with)\b/i.test(code) || WRITES.test(code),
    sets: SETS.test(code),
    locksSession: /\bsp_getapplock\b/i.test(code) && !/'Transaction'/i.test(text ?? ''),
    savepoint: first.find(({ control }) => control === 'rollback') ?? first.at(-1),
  };
}

/** The first command on each savepoint. */
function firstCommands(code: string): Savepoint[] {
  const byName = new Map<string, Savepoint>();
  for (const [, verb = '', quoted, plain = ''] of code.matchAll(SAVEPOINT)) {
    const name = quoted?.replaceAll(']]', ']') ?? plain;
    const control = verb.toLowerCase() === 'save' ? 'begin' : 'rollback';
    if (!byName.has(name)) byName.set(name, { control, name });
  }
  return [...byName.values()];
}
