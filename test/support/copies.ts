import type { Pool } from 'pg';
import { vi } from 'vitest';
import type * as Host from '../../shared/host/postgres.ts';
import type * as Lambda from '../../shared/lambda/postgres/index.ts';
import { createMigratedDatabase } from './migrated.ts';

/** The entry points of one copy of Relaybox. */
export type Copy = typeof Lambda & typeof Host;

/** A database that every copy finds through the environment. */
export async function databaseForCopies() {
  const db = await createMigratedDatabase();
  vi.stubEnv('RELAYBOX_DATABASE_URL', db.url);
  return db;
}

/** Handles one new message with a handler of `copy`, on a host of `hosting`. */
export async function handleOne(
  copy: Copy,
  work: Lambda.MessageHandler<unknown>,
  hosting = copy,
): Promise<void> {
  const id = crypto.randomUUID();
  await copy.withTransaction(({ inbox }) =>
    inbox.add({ source: 'shop', id, messageType: id, payload: {}, correlationId: 'request-1' }),
  );
  const done = Promise.withResolvers<unknown>();
  const handler = copy.inboxHandler({ messageType: id }, async (message, tools) => {
    done.resolve(work(message, tools));
    await done.promise;
  });
  const host = await hosting.startHandlers({ handlers: [handler], stopOnSignals: false });
  await done.promise.finally(host.stop);
}

export const followUp = (messageType: string) => ({ destination: 'orders', messageType, payload: {} });

/** What the follow-ups of a type have inherited. */
export async function inheritedBy(pool: Pool, messageType: string): Promise<unknown[]> {
  const { rows } = await pool.query(
    `SELECT correlation_id AS "correlationId", headers::json->>'relaybox-hops' AS hops
     FROM outbox_messages WHERE message_type = $1`,
    [messageType],
  );
  return rows;
}
