/** A request takes its snapshot, the message of a key ends, and the request then calls the inbox for that key. */
import { afterAll, describe, expect, test } from 'vitest';
import { begin as beginAttempt } from '../../../../shared/store-suite/inbox/harness.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { claimRequest } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
const { ask } = operatingOn(db);
const onPostgres = engine.name === 'postgres';
const inbox = onPostgres
  ? (await import('../../../../shared/engines/postgres/index.ts')).postgresInbox()
  : (await import('../../../../shared/engines/sqlserver/index.ts')).sqlServerInbox();

const DAY = 86_400;
const LEVELS = onPostgres ? ['REPEATABLE READ', 'SERIALIZABLE'] : ['SNAPSHOT', 'SERIALIZABLE'];

const key = { messageType: 'renew', jobKey: 'k' };
const job = (payload: string, more = {}) => ({ ...key, payload, ...more });
const schedule = (payload: string, more = {}) => job(payload, { repeat: true, ...more });
const ordered = (id: string, more = {}) => ({
  id,
  messageType: 'paid',
  partitionKey: 'k',
  payload: id,
  ...more,
});

async function committed(work) {
  const { tx, commit, rollback } = await db.begin();
  try {
    const result = await work(tx);
    await commit();
    return result;
  } finally {
    await rollback();
  }
}

const claim = async (messageType: string) => (await db.inbox.claim(claimRequest({ messageType }))).messages;
const fail = (message, retryInSeconds?: number, onFailedKey = 'skip') =>
  db.inbox.markFailed([{ message, reason: 'x', retryInSeconds }], { onFailedKey });

/** The key's message as the snapshot shows it. `type` is that of its row. */
const subjects = {
  'a waiting job': { type: 'renew', message: job('old'), name: key },
  'a running job': { type: 'renew', message: job('old'), name: key, fate: 'is claimed' },
  'a schedule': { type: 'relaybox.schedule:renew', message: schedule('old'), name: key },
  'a running message': {
    type: 'placed',
    message: ordered('old', { messageType: 'placed' }),
    name: { id: 'old' },
    fate: 'is claimed',
  },
  'a message that waits for a day': {
    type: 'placed',
    message: ordered('old', { messageType: 'placed' }),
    name: { id: 'old' },
    fate: 'fails',
  },
};

async function claimNow({ type }, claimed) {
  if (claimed) return claimed;
  for (const table of ['inbox', 'keys'] as const) await db.update(table, { next_attempt_at_utc: null });
  return (await claim(type))[0];
}

const ends = {
  async processed(subject, claimed) {
    const message = await claimNow(subject, claimed);
    const transaction = await beginAttempt(db.inbox);
    if (subject.message.repeat)
      await db.inbox.moveSchedules(transaction, [{ claimed: message, kind: 'dropped' }]);
    else await db.inbox.markProcessed(transaction, message);
    await transaction.commit();
  },
  failed: async (subject, claimed) => fail(await claimNow(subject, claimed)),
  'failed, and blocks its key': async (subject, claimed) =>
    fail(await claimNow(subject, claimed), undefined, 'block'),
  async discarded(_, claimed) {
    if (claimed) await fail(claimed, DAY);
    const ids = (await db.rows('inbox')).map(({ id }) => id);
    expect((await ask({ command: 'discard', ids, reason: 'x', by: 'ada' })).changed).toHaveLength(1);
  },
  cancelled: async ({ name }) => expect(await committed((tx) => inbox.cancel(tx, name))).toBe('cancelled'),
};

const next = ({ message }, id: string, more = {}) => (message.jobKey ? job(id, more) : ordered(id, more));
const otherKey = ({ message }) => (message.jobKey ? { jobKey: 'other' } : { partitionKey: 'other' });

const calls = {
  add: async (tx, subject) => [(await inbox.add(tx, next(subject, 'new'))).added],
  async list(tx, subject) {
    const list = [next(subject, 'first', otherKey(subject)), next(subject, 'second'), next(subject, 'third')];
    return (await inbox.add(tx, list)).map(({ added }) => added);
  },
  save: async (tx) => (await inbox.add(tx, schedule('new'))).added,
  cancel: (tx, { name }) => inbox.cancel(tx, name),
  get: async (tx, { name }) => (await inbox.get(tx, name))?.state,
};

/** The calls that throw 40001 on PostgreSQL. A schedule is never Failed, and only what is unclaimed can be cancelled. */
const table: [keyof typeof subjects, keyof typeof ends, string][] = [
  ['a waiting job', 'processed', 'add list cancel'],
  ['a waiting job', 'failed', 'add list cancel'],
  ['a waiting job', 'failed, and blocks its key', 'add list cancel'],
  ['a waiting job', 'discarded', 'add list cancel'],
  ['a waiting job', 'cancelled', 'add list cancel'],
  ['a running job', 'processed', 'add list cancel'],
  ['a running job', 'failed', 'add list cancel'],
  ['a running job', 'failed, and blocks its key', 'add list cancel'],
  ['a running job', 'discarded', 'add list cancel'],
  ['a schedule', 'processed', 'save cancel'],
  ['a schedule', 'discarded', 'save cancel'],
  ['a schedule', 'cancelled', 'save cancel'],
  ['a running message', 'processed', ''],
  ['a running message', 'failed', ''],
  ['a running message', 'failed, and blocks its key', 'add list'],
  ['a running message', 'discarded', ''],
  ['a message that waits for a day', 'processed', ''],
  ['a message that waits for a day', 'failed', ''],
  ['a message that waits for a day', 'failed, and blocks its key', 'add list'],
  ['a message that waits for a day', 'discarded', ''],
];

async function arrange(subject) {
  await db.clear();
  await committed((tx) => inbox.add(tx, subject.message));
  if (!subject.fate) return undefined;
  const [claimed] = await claim(subject.type);
  return subject.fate === 'fails' ? void (await fail(claimed, DAY)) : claimed;
}

async function takeSnapshot(tx, level: string): Promise<void> {
  const text = `SET TRANSACTION ISOLATION LEVEL ${level}; SELECT count(*) FROM ${db.tables.effects}`;
  await (onPostgres ? tx.query(text) : tx.request().batch(text));
}

/** What is stored, and what each type's worker would get now. */
async function outcome() {
  const rows = await db.rows('inbox');
  const payloadAt = (sequence) => rows.find((row) => String(row.sequence) === String(sequence))?.payload;
  const keys = (await db.rows('keys')).map((row) => [
    `${row.source} ${row.partition_key} ${row.head_type} ${payloadAt(row.head_sequence)}`,
    row.blocked,
    row.next_attempt_at_utc !== null,
  ]);
  const claimed = [];
  for (const type of ['paid', 'renew', 'relaybox.schedule:renew'])
    claimed.push(...(await claim(type)).map(({ payload }) => `${type} ${payload}`));
  const stored = rows.map((row) => `${row.message_type} ${row.payload} ${row.state}`);
  return { stored: stored.sort(), keys: keys.sort(), claimed: claimed.sort() };
}

if (!onPostgres)
  await db.sql({ postgres: '', sqlserver: 'ALTER DATABASE CURRENT SET ALLOW_SNAPSHOT_ISOLATION ON' });

describe.each(table)('after %s is %s', (name, endName, throwing) => {
  const [subject, end] = [subjects[name], ends[endName]];

  test.each(Object.keys(calls))('%s acts as for a fresh request, or throws 40001', async (callName) => {
    const call = (tx) => calls[callName](tx, subject);
    const claimed = await arrange(subject);
    const before = callName === 'get' && (await committed(call));
    await end(subject, claimed);
    const fresh = { answer: await committed(call), ...(await outcome()) };
    // A read shows the snapshot, like any other read of that transaction.
    const expected = before && onPostgres ? { ...fresh, answer: before } : fresh;

    for (const level of LEVELS) {
      const claimed = await arrange(subject);
      let code: string | undefined;
      const answer = await committed(async (tx) => {
        await takeSnapshot(tx, level);
        await end(subject, claimed);
        return await call(tx);
      }).catch((error) => {
        code = error.code ?? error.message;
        return committed(call);
      });
      const throws = onPostgres && throwing.split(' ').includes(callName);
      expect({ code, answer, ...(await outcome()) }, level).toEqual({
        ...expected,
        code: throws ? '40001' : undefined,
      });
    }
  });
});
