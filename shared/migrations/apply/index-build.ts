/** A concurrent build that fails leaves an invalid index behind, which `IF NOT EXISTS` would then accept. */

import { quoted } from '../../engines/postgres/names.ts';
import { firstTokens, symbolOf, wordOf } from '../../engines/postgres/tokens.ts';
import { headOf } from '../folder/statements.ts';
import type { IndexBuild } from './record.ts';
import type { Send } from './sessions.ts';

interface Index {
  readonly name: string;
  readonly sql: string;
  readonly valid: boolean;
  /** It has the build's name, or one that the server would choose. */
  readonly fits: boolean;
}

const INDEXES = `
SELECT relname AS name, indexrelid::regclass::text AS sql, indisvalid AS valid,
  coalesce(relname = $2::name, relname ~ '_idx[0-9]*$') AS fits
FROM pg_index JOIN pg_class ON oid = indexrelid WHERE indrelid = to_regclass($1) AND relkind = 'i'`;

/** Undefined unless the statement builds an index concurrently. Drops an invalid index of that name. */
export async function prepareBuild(send: Send, sql: string): Promise<IndexBuild | undefined> {
  if (!/^create (?:unique )?index concurrently /.test(headOf(sql))) return undefined;
  const parts = firstTokens(sql, 14);
  const on = parts.findIndex((token) => wordOf(token) === 'on');
  const index = wordOf(parts[on - 1]) === 'concurrently' ? undefined : parts[on - 1]?.text;
  const [first, dot, second] = parts.slice(on + (wordOf(parts[on + 1]) === 'only' ? 2 : 1));
  const path = symbolOf(dot) === '.' ? [first, second] : [first];
  const table = path.map((token) => quoted(token?.text ?? '')).join('.');
  if (index !== undefined) await settleBuild(send, { table, index, before: [] });
  const before = (await send<Index>(INDEXES, [table, index])).map(({ name }) => name);
  return { table, index, before };
}

/** True if the build has made its index. Drops the index if it is invalid. */
export async function settleBuild(send: Send, { table, index, before }: IndexBuild): Promise<boolean> {
  const indexes = await send<Index>(INDEXES, [table, index]);
  const built = indexes.filter(({ name, fits }) => fits && !before.includes(name));
  for (const { sql, valid } of built) if (!valid) await send(`DROP INDEX CONCURRENTLY ${sql}`);
  return built.some(({ valid }) => valid);
}
