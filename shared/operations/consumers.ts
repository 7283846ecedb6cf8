import { CONSUMER_WORKERS } from '../core/digest.ts';
import type { Operations } from './port.ts';
import type { Unseen } from './responses.ts';

/** Adds the `sqsConsumer`s to an answer that would otherwise look complete. Their messages never reach the database. */
export async function withUnseen<Answer>(
  store: Operations,
  answering: Promise<Answer>,
): Promise<Answer & Unseen> {
  const answer = await answering;
  // The doctor must answer on a database without tables, and then says what is wrong.
  const rows = await store.workerAges(CONSUMER_WORKERS).catch(() => []);
  // Releases up to 0.2.0 recorded only the digest. Sorted, a row with the name replaces such a row.
  const workers = rows.map((row) => row.text('worker')).sort();
  const names = new Map(
    workers.map((worker) => {
      const [, digest, ...name] = worker.split(':');
      return [digest, name.length > 0 ? name.join(':') : null];
    }),
  );
  return { ...answer, ...(names.size > 0 && { sqsConsumers: [...names.values()] }) };
}
