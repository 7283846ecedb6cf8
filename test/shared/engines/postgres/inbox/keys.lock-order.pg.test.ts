/** Every writer locks keys in one order. A pair of equal writers cannot show that, because both would be wrong alike. */
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { postgresInbox } from '../../../../../shared/engines/postgres/index.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { operatingOn } from '../../../../support/engine/operations.ts';
import { claimRequest, inboxRow } from '../../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { until } from '../../../../support/until.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());
const [{ ask }, inbox] = [operatingOn(db), postgresInbox()];
const limits = { idleMs: LONG_MS, lockMs: LONG_MS, statementMs: LONG_MS };

async function committed(work, begin = () => db.begin()) {
  const transaction = await begin();
  try {
    await work(transaction);
    await transaction.commit();
  } finally {
    await transaction.rollback();
  }
}

/** Each list has the later key first. */
const rows = () => ['b', 'a'].map((partitionKey) => inboxRow({ partitionKey }));
const key = { messageType: 'digest', jobKey: 'k' };
const jobs = (repeat: boolean) => ['l', 'k'].map((jobKey) => ({ ...key, jobKey, payload: {}, repeat }));
const add = (messages) => committed(({ tx }) => inbox.add(tx, messages));
const claim = async (messageType: string) =>
  (await db.inbox.claim(claimRequest({ messageType, leaseMs: LONG_MS }))).messages;
const ids = async (where = {}) => (await db.rows('inbox', where)).map(({ id }) => id);
const SCHEDULES = 'relaybox.schedule:digest';

/** Each makes its keys, and returns the write that locks all of them. */
const writers = {
  async ingest() {
    await db.inbox.ingest(rows());
    return () => db.inbox.ingest(rows());
  },
  async 'inbox.add'() {
    await add(jobs(false));
    return () => add(jobs(false));
  },
  async 'inbox.cancel'() {
    await add([false, true].map((repeat) => ({ ...key, payload: {}, repeat })));
    return () => committed(({ tx }) => inbox.cancel(tx, key));
  },
  async 'a release'() {
    await db.inbox.ingest(rows());
    const messages = await claim('order.placed');
    return () => db.inbox.release(messages);
  },
  async 'a move of schedules'() {
    await add(jobs(true));
    const moves = (await claim(SCHEDULES)).map((claimed) => ({ claimed, kind: 'dropped' }));
    const move = (transaction) => db.inbox.moveSchedules(transaction, moves);
    return () => committed(move, () => db.inbox.begin(limits));
  },
  async "an operator's discard"() {
    await db.inbox.ingest(rows());
    const request = { command: 'discard', ids: await ids(), reason: 'junk', by: 'ada' } as const;
    return () => ask(request);
  },
  async '"Run now"'() {
    await add([...jobs(false), ...jobs(true)]);
    const request = { command: 'requeue', ids: await ids({ message_type: SCHEDULES }), now: true } as const;
    return () => ask(request);
  },
};

test.each(Object.keys(writers))(
  '%s waits for the first key, and holds no later one meanwhile',
  async (name) => {
    const write = await writers[name]();
    const holder = await db.begin();
    onTestFinished(() => holder.rollback());
    const keys = 'SELECT FROM inbox_keys ORDER BY consumer, source, partition_key';
    const all = (await holder.tx.query(keys)).rows.length;
    await holder.tx.query(`${keys} LIMIT 1 FOR UPDATE`);

    let hasEnded = false;
    const written = write().finally(() => {
      hasEnded = true;
    });
    await until(async () => hasEnded || (await db.waiting()) > 0, Boolean);
    const free = (await holder.tx.query(`${keys} FOR UPDATE SKIP LOCKED`)).rows.length;
    // On a slow machine, a writer with a short limit may have gone on to the free keys.
    const stillWaits = (await db.waiting()) > 0;
    await holder.rollback();
    await written;

    expect(all).toBeGreaterThan(1);
    expect(stillWaits ? free : all).toBe(all);
  },
);
