import { afterAll, expect, test } from 'vitest';
import { Deadline } from '../../shared/core/deadline.ts';
import { Rejected, Unavailable } from '../../shared/core/errors.ts';
import { random } from '../../shared/store-suite/case.ts';
import { engine } from '../support/engine/engine.ts';
import { handlingOn, type TestHandler, withCommit } from '../support/engine/handling.ts';
import { below } from '../support/engine/values.ts';
import { handleTypes } from '../support/handle-types.ts';
import { claimRequest, inboxRow } from '../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
const { bind } = handlingOn(db);
const TYPES = ['order.placed', 'order.cancelled'];
const KEYS = 7;

test('through outages, deaths and lost commit answers, each message is handled or compensated once, in key order', async () => {
  const chance = random(1);
  const numbers = Array.from({ length: 140 }, (_, n) => n);
  const effectOf = (n: number) => `${n} ${n % 5 === 0 ? 'compensated' : 'handled'}`;
  await db.inbox.ingest(
    numbers.map((n) =>
      inboxRow({
        externalMessageId: `${n}`,
        messageType: TYPES[n % 2] ?? '',
        partitionKey: n % KEYS ? `${n % KEYS}` : null,
        maxRetries: 100,
      }),
    ),
  );

  const handler: TestHandler = async ({ id }, { tx }) => {
    await db.effects.write(tx, `${id} handled`);
    if (chance() < 0.2) throw chance() < 0.5 ? new Unavailable('stripe') : new Error('flaky');
    if (Number(id) % 5 === 0) throw new Rejected('sold out');
  };
  const tried = new Set<string>();
  const compensate: TestHandler = async ({ id }, { tx }) => {
    await db.effects.write(tx, `${id} compensated`);
    if (tried.has(id)) return;
    tried.add(id);
    throw new Error('first try');
  };

  async function invoke(): Promise<void> {
    const instance = db.instance();
    const begin: typeof db.inbox.begin = async (limits) => {
      const transaction = await instance.inbox.begin(limits);
      return withCommit(transaction, async () => {
        await transaction.commit();
        if (chance() < 0.1) throw new Error('the answer was lost');
      });
    };
    const options = {
      store: { ...instance.inbox, begin },
      handler: bind(handler),
      onFailed: () => bind(compensate),
      onFailedKey: 'skip',
      retry: { firstSeconds: 0 },
      deadline: Deadline.in(60_000),
    } as const;
    await handleTypes(options, TYPES).finally(() => instance.end());
  }

  // A function claims a batch and dies.
  await db.inbox.claim(claimRequest({ onFailedKey: 'skip' }));
  await db.expireInboxLeases();
  while ((await db.count('inbox', { state: below(2) })) > 0)
    await Promise.all([invoke(), invoke(), invoke()]);

  const effects = await db.effects.all();
  expect(effects.toSorted()).toEqual(numbers.map(effectOf).sort());
  for (let key = 1; key < KEYS; key++) {
    const expected = numbers.filter((n) => n % KEYS === key).map(effectOf);
    expect(effects.filter((effect) => expected.includes(effect))).toEqual(expected);
  }
  expect([await db.count('inbox', { state: 3 }), await db.count('keys')]).toEqual([28, 0]);
});
