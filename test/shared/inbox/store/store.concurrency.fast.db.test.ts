import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { ConfigurationError } from '../../../../shared/core/errors.ts';
import { settlingLimits } from '../../../../shared/inbox/store/settle.ts';
import type { ClaimedInboxMessage, FullInboxStore } from '../../../../shared/inbox/store/store.ts';
import { engine } from '../../../support/engine/engine.ts';
import { allowIdleKeyLocks, reachIdleLimit } from '../../../support/engine/idle-limits.ts';
import type { TestTx } from '../../../support/engine/test-engine.ts';
import { not, secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest, inboxRow, limits } from '../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../support/patience.ts';
import { until } from '../../../support/until.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear('effects', 'inbox', 'keys'));
beforeEach(allowIdleKeyLocks);

const store = db.inbox;
const types = ['order.placed', 'order.cancelled'];

/** Many ingest and handle a few keys at once, with failures, releases and rollbacks. Nothing may be left, or done twice. */
test('hammered from all sides, no message is stranded, doubled, or beside another of its key', async () => {
  const stores = [store, db.instance({ max: 8 }).inbox];
  await dawdleInIngest();
  const total = 300;
  let made = 0;
  let arriving = true;
  let ended = false;
  let random = 7;
  const chance = (): number => {
    random = (random * 48271) % 2147483647;
    return random / 2147483647;
  };

  async function ingesting(): Promise<void> {
    while (made < total && !ended) {
      const rows = Array.from({ length: 1 + Math.floor(chance() * 3) }, () => {
        made += 1;
        return inboxRow({
          // A key has few messages, so that its last one is settled while another may still arrive.
          partitionKey: `k${Math.floor(made / 6)}`,
          messageType: types[Math.floor(chance() * 2)] as string,
          externalMessageId: `h${made}`,
          maxRetries: 1_000_000,
        });
      });
      await store.ingest(chance() < 0.2 ? [...rows, ...rows] : rows);
      // Time for the handlers to drain the keys, so that the last message of a key is settled again and again.
      await new Promise((resolve) => setTimeout(resolve, chance() * 25));
    }
  }

  async function handling(own: FullInboxStore<TestTx>, messageType: string): Promise<void> {
    while (!ended) {
      const { messages } = await own.claim(claimRequest({ messageType, limit: 2, leaseMs: LONG_MS }));
      for (const message of messages) await handle(own, message);
      if (messages.length > 0 || arriving) continue;
      if ((await db.count('inbox', { processed_at_utc: null })) === 0) return;
      if ((await db.count('keys')) === 0) return;
    }
  }

  async function handle(own: FullInboxStore<TestTx>, message: ClaimedInboxMessage): Promise<void> {
    const dice = chance();
    if (dice < 0.1) {
      await own.release([message]);
    } else if (dice < 0.2) {
      await own.markFailed([{ message, reason: 'no', retryInSeconds: 0 }], { onFailedKey: 'block' });
    } else {
      const transaction = await own.begin(limits);
      // Effects are numbered as they are written, so the numbers show any overlap.
      for (const moment of ['begins', 'ends']) {
        const effect = `${message.partitionKey} ${message.externalMessageId} ${moment}`;
        await db.effects.write(transaction.tx, effect);
      }
      const marked = await own.markProcessed(transaction, message);
      await (marked === undefined || dice < 0.25 ? transaction.rollback() : transaction.commit());
      if (dice < 0.25) await own.release([message]);
    }
  }

  const handlers = types.flatMap((type) => stores.map((own) => handling(own, type)));
  const ingests = [ingesting(), ingesting()];
  // After a failure, the other workers would go on and take the next test's messages.
  onTestFinished(async () => {
    ended = true;
    await Promise.allSettled([...ingests, ...handlers]);
    await dawdleNoMore();
  });
  const arrived = Promise.all(ingests).then(() => {
    arriving = false;
  });
  await Promise.all([arrived, ...handlers]);

  expect([await db.count('inbox', { state: not(2) }), await db.count('keys')]).toEqual([0, 0]);
  const effects = await db.effects.all();
  expect([effects.length, new Set(effects).size]).toEqual([2 * made, 2 * made]);
  // Within a key, each message ends before the next begins.
  const perKey = Map.groupBy(effects, (effect) => effect.split(' ')[0]);
  for (const own of perKey.values()) {
    const begun = own.filter((effect) => effect.endsWith('begins'));
    expect(own).toEqual(begun.flatMap((effect) => [effect, effect.replace('begins', 'ends')]));
  }
});

/** Slows ingest down just after its insert, which is when a careless settle would lose a key. */
async function dawdleInIngest(): Promise<void> {
  const { inbox } = db.tables;
  await db.sql({
    postgres: `
      CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.006); RETURN NULL; END $$;
      CREATE CONSTRAINT TRIGGER dawdle AFTER INSERT ON ${inbox} DEFERRABLE INITIALLY DEFERRED
        FOR EACH ROW EXECUTE FUNCTION dawdle()`,
    sqlserver: `
      CREATE TRIGGER dbo.dawdle ON ${inbox} AFTER INSERT AS
      BEGIN
        DECLARE @until DATETIME2 = DATEADD(millisecond, 6, SYSUTCDATETIME()), @turns BIGINT = 0;
        WHILE SYSUTCDATETIME() < @until SET @turns = @turns + 1;
      END`,
  });
}

async function dawdleNoMore(): Promise<void> {
  await db.sql({
    postgres: `DROP TRIGGER dawdle ON ${db.tables.inbox}`,
    sqlserver: 'DROP TRIGGER dbo.dawdle',
  });
}

test('one message claimed twice, since its lease had run out, takes effect once', async () => {
  await store.ingest([inboxRow()]);
  const first = (await store.claim(claimRequest())).messages[0] as ClaimedInboxMessage;
  await db.expireInboxLeases();
  const second = (await store.claim(claimRequest())).messages[0] as ClaimedInboxMessage;
  const both = await Promise.all(
    [first, second].map(async (message) => {
      const transaction = await store.begin(limits);
      await db.effects.write(transaction.tx, message.lockToken);
      const marked = await store.markProcessed(transaction, message);
      await (marked === undefined ? transaction.rollback() : transaction.commit());
      return marked !== undefined;
    }),
  );
  expect(both).toEqual([false, true]);
  expect(await db.effects.all()).toEqual([second.lockToken]);
});

test('a lease that expires between mark and commit does not let another function claim the message', async () => {
  await store.ingest([inboxRow(), inboxRow({ partitionKey: 'k' })]);
  const { messages } = await store.claim(claimRequest());
  // A mark locks its rows, so the leases expire first. Only the marking transaction sees its lease as valid.
  await db.expireInboxLeases();
  const transactions = await Promise.all(messages.map(() => store.begin(limits)));
  for (const [n, message] of messages.entries()) {
    const transaction = transactions[n] as (typeof transactions)[0];
    const valid = { locked_until_utc: secondsFromNow(600) };
    await db.within(transaction.tx).update('inbox', valid, { id: message.rowId });
    expect(await store.markProcessed(transaction, message)).toBeDefined();
  }
  expect((await store.claim(claimRequest())).messages).toEqual([]);
  await Promise.all(transactions.map((transaction) => transaction.commit()));
  expect((await store.claim(claimRequest())).messages).toEqual([]);
});

const locks = engine.endsIdleTransactions
  ? 'loses its locks within the limit'
  : 'keeps its locks until its session ends';
test(`a function frozen inside its transaction ${locks}, and its late commit changes nothing`, async () => {
  await store.ingest([inboxRow({ partitionKey: 'k' })]);
  const frozen = (await store.claim(claimRequest())).messages[0] as ClaimedInboxMessage;
  const transaction = await store.begin({ ...limits, idleMs: 2 * LONG_MS });
  onTestFinished(() => transaction.destroy());
  await db.effects.write(transaction.tx, 'frozen');
  await store.markProcessed(transaction, frozen);
  // It holds the key's lock: an ingest of the key waits, but not for longer than the limit.
  const arriving = store.ingest([inboxRow({ partitionKey: 'k' })]);
  await until(
    () => db.waiting(),
    (count) => count === 1,
  );
  if (engine.endsIdleTransactions) await reachIdleLimit(transaction.tx, settlingLimits.idleMs);
  else await db.endSession(transaction.tx);
  await arriving;
  await expect(transaction.commit()).rejects.toThrow();
  await db.expireInboxLeases();
  const again = await store.claim(claimRequest());
  expect(again.messages.map((message) => [message.externalMessageId, message.attempt])).toEqual([
    [frozen.externalMessageId, 2],
  ]);
  expect(await db.effects.all()).toEqual([]);
});

test('the legacy unique index allows the default consumer and refuses a second one', async () => {
  const { inbox } = db.tables;
  await db.sql({
    postgres: `CREATE UNIQUE INDEX legacy_identity ON ${inbox} (source, external_message_id)`,
    sqlserver: `CREATE UNIQUE INDEX legacy_identity ON ${inbox} ([Source], [ExternalMessageId])`,
  });
  // A store that has not seen the table without the index.
  const store = db.instance().inbox;
  await expect(store.ingest([inboxRow({ consumer: 'mail' })])).rejects.toThrow(ConfigurationError);
  await expect(store.claim(claimRequest({ consumer: 'mail' }))).rejects.toThrow('legacy_identity');
  const row = inboxRow();
  expect((await store.ingest([row, row])).map((result) => result.added)).toEqual([true, false]);
  await db.sql({
    postgres: 'DROP INDEX legacy_identity',
    sqlserver: `DROP INDEX legacy_identity ON ${inbox}`,
  });
  expect(await store.ingest([inboxRow({ consumer: 'mail' })])).toMatchObject([{ added: true }]);
});
