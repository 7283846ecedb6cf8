/** A policy that is forced on a table's owner would hide rows from a backfill. `row_security = off` makes that an error. */
import type { Statement } from '../folder/folder.ts';
import { headOf } from '../folder/statements.ts';
import type { Send } from './sessions.ts';

const CREATES_ROUTINE = /^create (?:or replace )?(?:function|procedure) /;

/** Call this before the session runs any statement of the file. */
export async function refuseHiddenRows(send: Send): Promise<void> {
  await send('SET row_security = off');
}

/**
 * Calls `run`. The server checks the body of a new routine in SQL as if it ran, although it reads no row. So the refusal is
 * lifted for that statement alone, which always runs in a transaction.
 */
export async function allowingRoutine(
  send: Send,
  { sql }: Statement,
  run: () => Promise<unknown>,
): Promise<unknown> {
  if (!CREATES_ROUTINE.test(headOf(sql))) return await run();
  const [before] = await send<{ row_security: string }>('SHOW row_security');
  await send('SET LOCAL row_security = on');
  await run();
  return await send(`SET LOCAL row_security = ${before?.row_security}`);
}
