/** Several requests queue for one key. A worker that waits among them must get its turn. */
import { afterAll, expect, onTestFinished, test } from 'vitest';
import type { EngineDatabase } from '../support/engine/test-engine.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { until } from '../support/until.ts';
import { type Handler, Instance } from './instance.ts';
import { lockWaits } from './lock-waits.ts';
import { inInbox } from './operations/operation.ts';
import { arrange, SOURCE } from './rows.ts';
import { dropStages, onStage } from './stage.ts';

const consumer = 'queues';
const PATIENT = { idleMs: 100_000, lockMs: 100_000, statementMs: 100_000 };
/** Longer than a worker's ordinary wait for a lock. */
const LONG_MS = 1_500;

afterAll(dropStages);

test('a worker that gives a busy key back keeps its place in the queue', () =>
  onStage(async ({ db }) => {
    await arrange(db, consumer, [inInbox('busy', 'a'), inInbox('bystander', 'z')]);
    const [first, second, late] = [await request(db), await request(db), await request(db)];
    const handle: Handler['handle'] = (_, names) => names.includes('busy') && first.add('first');
    const scene = { db, consumer, handlers: { note: { handle } }, invocationMs: 100_000, published: [] };
    const run = new Instance(db.url, scene).invoke('note');
    await queueOf(db, 1, 0);
    const secondAdded = second.add('second');
    await queueOf(db, 2, LONG_MS);
    const lateAdded = late.add('late');
    await until(
      () => lockWaits(db),
      (waits) => waits.some(({ id, ms }) => id === late.session && ms > LONG_MS),
    );

    await first.commit();
    await secondAdded;
    await second.commit();
    await lateAdded;
    // The worker has one slot, and the late request still holds the key.
    await expect.poll(() => db.effects.all(), { timeout: 20_000 }).toEqual(['busy', 'bystander']);
    await late.commit();
    await run;
  }));

/** An open transaction of the application, which adds to key a. */
async function request(db: EngineDatabase) {
  const transaction = await db.inbox.begin(PATIENT);
  onTestFinished(() => transaction.destroy());
  const [row] = await db.sqlWithin(transaction.tx, {
    postgres: 'SELECT pg_backend_pid() AS id',
    sqlserver: 'SELECT @@SPID AS [id]',
  });
  const message = { consumer, source: SOURCE, messageType: 'other', partitionKey: 'a' };
  return {
    session: row?.['id'],
    add: (externalMessageId: string) =>
      db.inbox.add(transaction, [inboxRow({ ...message, externalMessageId })]),
    commit: () => transaction.commit(),
  };
}

/** Resolves once this many sessions wait, and one of them has waited this long. */
function queueOf(db: EngineDatabase, sessions: number, longestMs: number): Promise<unknown> {
  return until(
    () => lockWaits(db),
    (waits) => new Set(waits.map(({ id }) => id)).size === sessions && waits.some(({ ms }) => ms > longestMs),
  );
}
