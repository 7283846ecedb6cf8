/**
 * With `synchronous_commit = off`, the server confirms a commit before it is on the disk. A crash would then undo work
 * that we have acknowledged to a queue. Every other value waits for the disk, and stays as it is.
 *
 * The setting is read when a connection opens, so a change takes up to 30 minutes to reach them all. A transaction can
 * still run `SET LOCAL synchronous_commit = off`, and `RESET ALL` brings a default of `off` back too. Behind a pooler,
 * `connect().query` and a client from `connect()` keep the server's value.
 */
import type { Connection } from './connection.ts';

/** Not `on`, which would also wait for a synchronous standby, and stall while that is down. */
export const DURABLE = 'synchronous_commit = local';

/** What to run after BEGIN. A direct session has the setting already. */
export function durableInTransaction({ direct, commitsEarly }: Connection): string[] {
  return commitsEarly && !direct ? [`SET LOCAL ${DURABLE}`] : [];
}
