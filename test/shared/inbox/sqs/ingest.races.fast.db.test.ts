import { afterAll, beforeEach, expect, test } from 'vitest';
import { engine } from '../../../support/engine/engine.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear('inbox', 'keys'));

const row = (externalMessageId: string, partitionKey: string | null = null) =>
  inboxRow({ externalMessageId, partitionKey });
const storedIds = async () => (await db.rows('inbox')).map((each) => each.external_message_id);
const waiters = (count: number) =>
  until(
    () => db.waiting(),
    (waiting) => waiting >= count,
  );

test('within a key, the order of sequences is the order of commits', async () => {
  await db.inbox.ingest([row('first', 'a')]);
  const lock = await db.hold('keys', { partition_key: 'a' });
  const delayed = db.instance().inbox.ingest([row('delayed', 'b'), row('second', 'a')]);
  await waiters(1);
  // Engines lock keys in different orders, so this ingest either commits first or queues behind the other.
  let committed = false;
  const prompt = db
    .instance()
    .inbox.ingest([row('prompt', 'b')])
    .then(() => {
      committed = true;
    });
  await until(async () => committed || (await db.waiting()) > 1, Boolean);
  const expected = committed ? ['prompt', 'delayed', 'second'] : ['delayed', 'second', 'prompt'];
  await lock.release();
  await Promise.all([delayed, prompt]);
  expect(await storedIds()).toEqual(['first', ...expected]);
});

test.runIf(engine.name === 'postgres')(
  'ingests of the same ids in opposite orders do not deadlock',
  async () => {
    // An uncommitted row in the middle stops both ingests halfway, each with the rows that it inserted so far.
    const blocker = await db.begin();
    await blocker.tx.query(
      `INSERT INTO inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc)
    VALUES (gen_random_uuid(), 'shop', 'b', 't', '{}', now())`,
      [],
    );
    const rows = [row('a'), row('b'), row('c')];
    const both = Promise.all([rows, rows.toReversed()].map((list) => db.instance().inbox.ingest(list)));
    await waiters(2);
    // If either already held "c", the other would be waiting for it next.
    const last = db.inbox.ingest([row('c')]);
    await until(async () => (await storedIds()).length > 0 || (await db.waiting()) > 2, Boolean);
    const storedMeanwhile = await storedIds();
    await blocker.rollback();
    expect([...(await both), await last].flat().filter(({ added }) => added)).toHaveLength(3);
    expect(storedMeanwhile).toEqual(['c']);
  },
);

test('sequences follow the order of arrival, not of the ids', async () => {
  const ids = ['z', 'm', 'a', 'q'];
  await db.inbox.ingest(ids.map((id) => row(id, 'k')));
  expect(await storedIds()).toEqual(ids);
});

test('a duplicate leaves no key behind', async () => {
  await db.inbox.ingest([row('known')]);
  await db.inbox.ingest([row('known', 'unused'), row('new', 'used'), row('new', 'unused too')]);
  expect(await db.rows('keys')).toMatchObject([{ partition_key: 'used', blocked: false }]);
});
