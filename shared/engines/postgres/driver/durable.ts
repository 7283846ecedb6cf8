/**
 * With `synchronous_commit = off`, the server confirms a commit before it is on the disk. A crash would then undo work
 * that we have acknowledged to a queue. Every other value waits for the disk, and stays as it is.
 */
import type { Connection } from './connection.ts';

/** Not `on`, which would also wait for a synchronous standby, and stall while that is down. */
export const DURABLE = 'synchronous_commit = local';

/** What to run after BEGIN. A direct session has the setting already. */
export function durableInTransaction({ direct, commitsEarly }: Connection): string[] {
  return commitsEarly && !direct ? [`SET LOCAL ${DURABLE}`] : [];
}
