/** `inbox.get`, and the ways to name and move a keyed job, on the routines of either engine. */
import { afterAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { NewInboxMessage } from '../../../../shared/index.ts';
import { withMessageContext } from '../../../../shared/message/context.ts';
import type { InboxMessageId } from '../../../../shared/message/inbox-message.ts';
import { begin as beginAttempt } from '../../../../shared/store-suite/inbox/harness.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import type { ProducerTransaction } from '../../../support/engine/test-engine.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

const inbox =
  engine.name === 'postgres'
    ? (await import('../../../../shared/engines/postgres/index.ts')).postgresInbox()
    : (await import('../../../../shared/engines/sqlserver/index.ts')).sqlServerInbox();
const { ask } = operatingOn(db);

const DAY = 86_400;
const key = { messageType: 'renew', jobKey: 's1' };
const lane = { consumer: '', messageType: 'renew' };
const job = (payload: number, more: Partial<NewInboxMessage> = {}) => ({ ...key, payload, ...more });
const inDays = (days: number) => new Date(Date.now() + days * DAY * 1000);

async function committed<Result>(work: (tx: ProducerTransaction['tx']) => Promise<Result>): Promise<Result> {
  const transaction = await db.begin();
  onTestFinished(() => transaction.rollback());
  const result = await work(transaction.tx);
  await transaction.commit();
  return result;
}

const add = (...messages: NewInboxMessage[]) => committed((tx) => inbox.add(tx, messages));
const cancel = (name: InboxMessageId = key) => committed((tx) => inbox.cancel(tx, name));
const get = (name: InboxMessageId = key) => committed((tx) => inbox.get(tx, name));
const claim = async () => (await db.inbox.claim(claimRequest({ messageType: 'renew' }))).messages[0];
const payloads = async () => (await db.rows('inbox')).map(({ payload }) => Number(payload)).sort();
const dueInDays = async () => Math.round((Number((await get())?.dueAt) - Date.now()) / DAY / 1000) + 0;

async function fail(retryInSeconds?: number, policy = {}): Promise<void> {
  const failure = { message: await claim(), reason: 'secret', retryInSeconds };
  await db.inbox.markFailed([failure], { onFailedKey: 'block', ...policy });
}

async function finish(): Promise<void> {
  const [message, transaction] = [await claim(), await beginAttempt(db.inbox)];
  await db.inbox.markProcessed(transaction, message);
  await transaction.commit();
}

describe('get', () => {
  const [dueAt, endedAt] = [expect.any(Date), expect.any(Date)];
  const expire = () => db.update('inbox', { locked_until_utc: secondsFromNow(-1) });

  it.each<[string, () => Promise<unknown>, object]>([
    ['is new', async () => {}, { state: 'waiting', attempts: 0, dueAt }],
    ['is claimed', claim, { state: 'running', attempts: 1 }],
    ['has lost its lease', () => claim().then(expire), { state: 'waiting', attempts: 1, dueAt }],
    ['awaits a retry', () => fail(60), { state: 'waiting', attempts: 1, dueAt }],
    ['awaits onFailed', () => fail(undefined, { hasOnFailed: true }), { state: 'running', attempts: 1 }],
    [
      'runs onFailed',
      () => fail(undefined, { hasOnFailed: true }).then(claim),
      { state: 'running', attempts: 1 },
    ],
    ['is Failed', () => fail(), { state: 'failed', attempts: 1, endedAt }],
    [
      'has passed at its second attempt',
      () => fail(0).then(finish),
      { state: 'processed', attempts: 2, endedAt },
    ],
  ])('tells a job that %s, by its key and by its id, and nothing more', async (_, work, status) => {
    const [{ id }] = await add(job(1));
    await work();
    expect(await committed((tx) => inbox.get(tx, [key, { id }]))).toStrictEqual([
      { id, ...status },
      { id, ...status },
    ]);
  });

  it('names the first obstacle', async () => {
    const obstacle = async () => (await get())?.obstacle;
    await add(job(1));
    await fail(0);
    const message = await claim();
    await add(job(2));
    const seen = [await obstacle()];
    await db.inbox.markFailed([{ message, reason: 'x', retryInSeconds: undefined }], {
      onFailedKey: 'block',
    });
    await db.inbox.throttle(lane, { seconds: DAY, reason: 'secret' });
    seen.push(await obstacle());
    await ask({ command: 'discard', ids: [message.rowId], reason: 'secret', by: 'ann' });
    seen.push(await obstacle());
    await db.inbox.markUnavailable(lane, { failures: 1, reason: 'secret', retryInSeconds: 60 });
    seen.push(await obstacle());
    await db.update('inboxLanes', { paused_at_utc: secondsFromNow(-1) });
    expect([...seen, await obstacle()]).toEqual(['parked', 'blocked', 'throttled', 'unavailable', 'paused']);
    expect(await get({ id: message.rowId })).toMatchObject({ state: 'discarded' });
  });

  it('says that a job is throttled while its own tenant is held in its type', async () => {
    await add(job(1, { tenant: 'acme' }));
    await db.inbox.holdTenant?.(lane, { tenant: 'Acme', seconds: DAY });
    await db.inbox.holdTenant?.({ ...lane, messageType: 'other' }, { tenant: 'acme', seconds: DAY });
    expect(await get()).not.toHaveProperty('obstacle');
    await db.inbox.holdTenant?.(lane, { tenant: 'acme', seconds: DAY });
    expect(await get()).toMatchObject({ state: 'waiting', obstacle: 'throttled' });
    await ask({ command: 'resume', messageType: 'renew' });
    expect(await get()).not.toHaveProperty('obstacle');
  });

  it("answers a list in its order, and sees its own transaction's adds", async () => {
    const [replaced] = await add(job(1));
    const answers = await committed(async (tx) => {
      await inbox.add(tx, [job(2), { messageType: 'renew', source: 'shop', id: 'a', payload: 3 }]);
      const others = [{ ...key, consumer: 'other' }, { ...key, messageType: 'other' }, { id: 'a' }];
      return [
        ...(await inbox.get(tx, [{ source: 'shop', id: 'a' }, { id: replaced.id }, key, ...others])),
        await inbox.get(tx, []),
      ];
    });
    expect(answers).toMatchObject([
      { id: 'a' },
      undefined,
      { state: 'waiting' },
      undefined,
      undefined,
      undefined,
      [],
    ]);
  });

  it('never names the copy that a new payload leaves', async () => {
    const [{ id }] = await add(job(1));
    await fail();
    await ask({ command: 'requeue', ids: [id], payload: '2', reason: 'repaired', by: 'ann' });
    expect([await payloads(), await get()]).toMatchObject([[1, 2], { id, state: 'waiting' }]);
  });
});

describe('a cancel by the id that a keyed add returned', () => {
  it('removes that job, even a due one, and no job that has replaced it', async () => {
    const [[replaced], [waiting]] = [await add(job(1)), await add(job(2))];
    expect(await cancel({ id: replaced.id })).toBe('unknown');
    expect([await cancel({ id: waiting.id }), await payloads(), await db.rows('keys')]).toEqual([
      'cancelled',
      [],
      [],
    ]);
  });

  it('is too late for a claimed job, and spares the one behind it', async () => {
    const [running] = await add(job(1));
    await claim();
    const [behind] = await add(job(2));
    expect([await cancel({ id: running.id }), await payloads()]).toEqual(['too-late', [1, 2]]);
    expect([await cancel({ id: behind.id }), await payloads()]).toEqual(['cancelled', [1]]);
  });

  it('takes a plain job that was passed on under that id first', async () => {
    const [{ id }] = await add(job(1));
    await add({ messageType: 'other', id, payload: 2, delaySeconds: DAY });
    expect([await cancel({ id }), await payloads()]).toEqual(['cancelled', [1]]);
  });
});

describe('postpone: false', () => {
  const keep = { postpone: false };
  const cases: [Partial<NewInboxMessage>[], number][] = [
    [[{ delaySeconds: 2 * DAY }, { ...keep, delaySeconds: 5 * DAY }], 2],
    [[{ sendAt: inDays(5) }, { ...keep, delaySeconds: 2 * DAY }], 2],
    [
      [
        { ...keep, sendAt: inDays(3) },
        { ...keep, delaySeconds: 5 * DAY },
        { ...keep, sendAt: inDays(4) },
      ],
      3,
    ],
    [[{}, { ...keep, delaySeconds: 5 * DAY }], 0],
    [[{ ...keep, delaySeconds: DAY }, { delaySeconds: 6 * DAY }, { ...keep, delaySeconds: 7 * DAY }], 6],
  ];

  it.each(cases)(
    'takes the last payload and the earliest time, one by one and in a list: %j',
    async (times, days) => {
      const jobs = times.map((time, n) => job(n, time));
      for (const each of jobs) await add(each);
      expect([await payloads(), await dueInDays()]).toEqual([[jobs.length - 1], days]);
      await cancel();
      await add(job(9, { delaySeconds: 4 * DAY }));
      const results = await add(...jobs);
      expect([await payloads(), await dueInDays()]).toEqual([[jobs.length - 1], days]);
      expect([results.every(({ added }) => added), (await get())?.id]).toEqual([true, results.at(-1)?.id]);
    },
  );

  it('is refused without a jobKey', async () => {
    await expect(add({ messageType: 'renew', payload: 1, ...keep })).rejects.toMatchObject({
      field: 'postpone',
    });
  });
});

describe('a replayed handler', () => {
  const handling = <Result>(sequence: number | undefined, replayed: boolean, work: () => Promise<Result>) =>
    sequence === undefined
      ? work()
      : withMessageContext({ headers: {}, place: { sequences: [String(sequence)] }, replayed }, work);

  it.each([
    ['an earlier message', 9, true],
    ['its own message', 10, true],
    ['a later message', 100, false],
    ['a request', undefined, false],
  ])('replaces and cancels the job of %s only if that is not newer', async (_, addedBy, may) => {
    await handling(addedBy, false, () => add(job(1)));
    const [{ added }] = await handling(10, true, () => add(job(2)));
    expect([added, await payloads()]).toEqual([may, [may ? 2 : 1]]);
    expect(await handling(10, true, cancel)).toBe(may ? 'cancelled' : 'too-late');
  });
});
