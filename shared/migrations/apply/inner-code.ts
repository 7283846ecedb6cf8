/** A block or a routine can commit, revoke a right or set a `lock_timeout` while it runs. Only its text tells that beforehand. */
import { timeoutMs } from '../../engines/postgres/driver/given-up.ts';
import { skim, tokens } from '../../engines/postgres/tokens.ts';
import { isBlock } from './block.ts';
import type { Send } from './sessions.ts';

export interface InnerCode {
  /** The longest `lock_timeout` that it sets. 0 for none, and infinity for a computed one. */
  readonly lockMs: number;
  readonly commits: boolean;
  readonly revokes: boolean;
}

/** These two are for code without its spaces and quotes. */
const SETS_LOCK_TIMEOUT =
  /(?:set(?:local|session)?lock_timeout(?:=|to)|set_config\(lock_timeout,)(?!default)([\d.]*)(ms|s|min|h|d)?/gi;
const COMMITS = /(?:;|begin|then|else|loop)commit(?:andchain)?;/;

export const REVOKES = /\brevoke\b/i;

/** A longer statement is data, unless it is a block. The words in its strings could fill the function's memory. */
const MAX_CODE_LENGTH = 1_000_000;

const ROUTINES = `
SELECT code FROM pg_catalog.pg_proc, pg_catalog.concat('SET ', pg_catalog.array_to_string(proconfig, '; SET '), '; ', prosrc) AS code
WHERE proname = ANY ($1::name[]) AND (prokind = 'p' OR code ~* 'lock_timeout|revoke')`;

/**
 * Reads a statement's strings, and the routines that it names.
 *
 * @param context the server's list of the calls in which the statement was once cancelled. It also names triggers.
 */
export async function innerCodeOf(send: Send, sql: string, context = ''): Promise<InnerCode> {
  const code = isBlock(sql) || sql.length <= MAX_CODE_LENGTH ? sql : '';
  const bodies = [...skim(code, ['string'])].map(({ text }) => text);
  const names = new Set(context.match(/[\p{L}\p{N}_$]+/gu));
  for (const part of [code, ...bodies]) {
    for (const { text } of skim(part, ['word', 'name'])) names.add(text);
  }
  const routines = await send<{ code: string }>(ROUTINES, [[...names]]);
  const sources = [...bodies, ...routines.map((routine) => routine.code)];
  const texts = sources.filter((source) => /lock_timeout|commit/i.test(source)).map(dense);
  const settings = texts.flatMap(settingsIn);
  // Beside a literal value, a computed one usually puts the earlier limit back.
  const literal = settings.filter(Number.isFinite);
  return {
    lockMs: Math.max(0, ...(literal.length > 0 ? literal : settings)),
    commits: texts.some((text) => COMMITS.test(text)),
    revokes: sources.some((source) => REVOKES.test(source)),
  };
}

function dense(code: string): string {
  return Array.from(tokens(code), ({ text }) => text.replace(/[\s']/g, '')).join('');
}

function settingsIn(denseCode: string): number[] {
  return [...denseCode.matchAll(SETS_LOCK_TIMEOUT)].map(([, number, unit = '']) =>
    number ? Number(number) * timeoutMs(`1${unit}`) : Number.POSITIVE_INFINITY,
  );
}
