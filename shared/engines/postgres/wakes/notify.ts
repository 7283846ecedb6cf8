import { Deadline } from '../../../core/deadline.ts';
import { untilDeadline } from '../../../core/time-limit.ts';
import { sqlState } from '../driver/connection-errors.ts';
import type { Database } from '../driver/database.ts';

export const CHANNEL = 'relaybox';

const NOTIFY = `SELECT pg_catalog.pg_notify('${CHANNEL}', address) FROM pg_catalog.unnest($1::pg_catalog.text[]) AS address`;

/** A full queue stays full after the session that held it back has ended. Asking for its size makes the server trim it. */
const TRIM_QUEUE = 'SELECT pg_catalog.pg_notification_queue_usage()';
const QUEUE_FULL = '54000';

/** Less than a transaction waits for a connection, so that a blocked wake cannot fail one in a small pool. */
const SEND_MS = 4_000;

/**
 * Sends wakes to the hosts that listen. Never do this in the transaction that added the messages. A commit that notifies
 * holds a lock that the whole server shares, and a commit that has written holds it until the disk has answered.
 */
export function notify(database: Database, addresses: string[]): Promise<void> {
  return untilDeadline(Deadline.in(SEND_MS), async () => {
    try {
      await database.query(NOTIFY, [addresses]);
    } catch (error) {
      if (sqlState(error) !== QUEUE_FULL) throw error;
      await database.query(TRIM_QUEUE);
      await database.query(NOTIFY, [addresses]);
    }
  });
}
