import { afterAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { NewInboxMessage } from '../../../../shared/index.ts';
import { withMessageContext } from '../../../../shared/message/context.ts';
import { begin as beginAttempt } from '../../../../shared/store-suite/inbox/harness.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import type { ProducerTransaction } from '../../../support/engine/test-engine.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest } from '../../../support/inbox-rows.ts';
import { until } from '../../../support/until.ts';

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
const job = (payload: number, more: Partial<NewInboxMessage> = {}) => ({ ...key, payload, ...more });
const later = { delaySeconds: DAY };
const block = { onFailedKey: 'block' } as const;

async function begin(): Promise<ProducerTransaction> {
  const transaction = await db.begin();
  onTestFinished(() => transaction.rollback());
  return transaction;
}

async function committed<Result>(work: (tx: ProducerTransaction['tx']) => Promise<Result>): Promise<Result> {
  const { tx, commit } = await begin();
  const result = await work(tx);
  await commit();
  return result;
}

const add = (...messages: NewInboxMessage[]) => committed((tx) => inbox.add(tx, messages));
const cancel = () => committed((tx) => inbox.cancel(tx, key));
const claim = async (more = {}) =>
  (await db.inbox.claim(claimRequest({ messageType: 'renew', ...more }))).messages;
const payloads = async () => (await db.rows('inbox')).map(({ payload }) => Number(payload)).sort();

async function finish(message: Awaited<ReturnType<typeof claim>>[number]): Promise<void> {
  const transaction = await beginAttempt(db.inbox);
  await db.inbox.markProcessed(transaction, message);
  await transaction.commit();
}

describe('an add with a jobKey', () => {
  it('replaces the waiting job under a new id, and moves it either way', async () => {
    const [first] = await add(job(1));
    const [second] = await add(job(2, later));
    expect([await payloads(), await claim()]).toEqual([[2], []]);
    expect(second.id).not.toBe(first.id);
    const [third] = await add(job(3, { sendAt: new Date(0) }));
    expect(await claim()).toMatchObject([{ externalMessageId: third.id, payload: '3' }]);
  });

  it('leaves the last job of a list', async () => {
    await add(...[1, 2, 3, 4, 5, 6].map((n) => job(n, n % 2 ? later : {})));
    expect([await payloads(), (await claim()).length]).toEqual([[6], 1]);
  });

  it('touches no other type, consumer or ordered message, however their names are cut', async () => {
    await add(
      job(1, { messageType: 'a', jobKey: 'b/c' }),
      job(2, { messageType: 'a/b', jobKey: 'c' }),
      job(3, { consumer: 'other' }),
      { messageType: 'renew', partitionKey: 's1', payload: 4 },
      job(5, { jobKey: 'k'.repeat(200) }),
    );
    await add(job(6));
    expect(await cancel()).toBe('cancelled');
    expect(await payloads()).toEqual([1, 2, 3, 4, 5]);
  });

  it('keeps the turn of a due job', async () => {
    await add(job(1), job(2, { jobKey: 's2' }));
    await add(job(3));
    expect(await claim({ limit: 1 })).toMatchObject([{ payload: '3' }]);
  });

  it('takes turns with another transaction, and the last commit wins', async () => {
    const first = await begin();
    await inbox.add(first.tx, job(1));
    const second = add(job(2));
    await until(() => db.waiting(), Boolean);
    await first.commit();
    await second;
    expect(await payloads()).toEqual([2]);
  });

  it('yields in a replay if a job waits, and adds one otherwise', async () => {
    const replayed = (n: number) =>
      withMessageContext({ headers: {}, replayed: true }, () => add(job(n, later)));
    expect([await replayed(1), await replayed(2)]).toMatchObject([[{ added: true }], [{ added: false }]]);
    expect(await payloads()).toEqual([1]);
  });

  it.each([
    ['id', { id: 'x' }],
    ['id', { id: undefined }],
    ['source', { source: 'shop' }],
    ['partitionKey', { partitionKey: 'x' }],
    ...[undefined, '', 7, 'order/undefined', 'null', 'NaN-1', 'a[object Object]', 'k'.repeat(201)].map(
      (jobKey) => ['jobKey', { jobKey }] as const,
    ),
  ])('is refused for its %s: %o', async (field, more) => {
    await expect(add(job(1, more as object))).rejects.toMatchObject({ name: 'MessageRefused', field });
    expect(await payloads()).toEqual([]);
  });
});

describe.each<[string, (message: Awaited<ReturnType<typeof claim>>[number]) => Promise<unknown>]>([
  ['is running', async () => {}],
  ['was released', (message) => db.inbox.release([message])],
  [
    'awaits a retry',
    (message) => db.inbox.markFailed([{ message, reason: 'x', retryInSeconds: DAY }], block),
  ],
  [
    'got its attempt back',
    (message) => db.inbox.markFailed([{ message, reason: 'x', retryInSeconds: 0, refund: true }], block),
  ],
  [
    'is Failed',
    (message) => db.inbox.markFailed([{ message, reason: 'x', retryInSeconds: undefined }], block),
  ],
])('a job that %s', (_, settle) => {
  it('is neither replaced nor cancelled, and the next one stays behind it', async () => {
    await add(job(1));
    await settle((await claim())[0]);
    await add(job(2));
    await add(job(3));
    expect(await payloads()).toEqual([1, 3]);
    expect((await claim({ perKey: 10 })).map(({ payload }) => payload)).not.toContain('3');
    expect([await cancel(), await payloads()]).toEqual(['too-late', [1]]);
  });
});

it('a cancel removes a job that is due, and leaves no key', async () => {
  await add(job(1));
  expect([await cancel(), await cancel()]).toEqual(['cancelled', 'unknown']);
  expect([await payloads(), await db.rows('keys')]).toEqual([[], []]);
});

it('the job behind a finished one waits for its own time', async () => {
  await add(job(1));
  const [running] = await claim();
  await add(job(2, later));
  await finish(running);
  expect(await claim()).toEqual([]);
  expect(await db.inbox.secondsToNextDue({ consumer: '', messageType: 'renew' })).toBeGreaterThan(DAY / 2);
});

it('an absent id is generated, an absent source is self, and undefined is refused for both', async () => {
  const plain = { messageType: 'renew', payload: 1, ...later };
  const [{ id }] = await add(plain, plain);
  expect(await db.rows('inbox')).toMatchObject([{ source: 'self' }, { source: 'self' }]);
  expect(await committed((tx) => inbox.cancel(tx, { id }))).toBe('cancelled');
  for (const more of [{ id: undefined }, { source: undefined }, { source: 'relaybox-job:renew' }])
    await expect(add({ ...plain, ...(more as object) })).rejects.toMatchObject({
      field: Object.keys(more)[0],
    });
});

describe('an operator', () => {
  const asWritten = { source: 'self', jobKey: 's1', partitionKey: null };

  it('finds a job by its id, its source and its key, and sees it as it was written', async () => {
    const [{ id }] = await add(job(1, later));
    const answers = [
      await ask({ command: 'show', id }),
      await ask({ command: 'show', source: 'self', externalMessageId: id }),
      await ask({ command: 'trace', id: 's1' }),
      await ask({ command: 'list', box: 'inbox', state: 'scheduled', source: 'self', partitionKey: 's1' }),
    ];
    for (const { messages } of answers) expect(messages).toMatchObject([asWritten]);
    expect(JSON.stringify(answers)).not.toContain('relaybox-job');
  });

  it('sees which Failed job holds up a key', async () => {
    const [failed] = await add(job(1));
    await db.inbox.markFailed(
      [{ message: (await claim())[0], reason: 'x', retryInSeconds: undefined }],
      block,
    );
    const [{ id }] = await add(job(2));
    expect((await ask({ command: 'show', id })).messages).toMatchObject([
      { keyQueue: { before: [{ id: failed.id }] } },
    ]);
    const { messages } = await ask({ command: 'trace', id });
    expect(messages.find((message) => message.id === id)?.obstacle).toMatchObject({
      kind: 'blocked',
      by: failed.id,
    });
  });

  it('still sees parked messages and jobs beside more waiting keys than status reads', async () => {
    await add(
      ...Array.from({ length: 10_500 }, (_, n) => job(0, { jobKey: `k${n}`, delaySeconds: 30 * DAY })),
    );
    const ordered = { source: 'shop', messageType: 'changed', partitionKey: 'A1', payload: 1 };
    await add(ordered, ordered, ordered, job(1));
    const [[head], [renewal]] = [await claim({ messageType: 'changed' }), await claim()];
    await db.inbox.markFailed([{ message: head, reason: 'x', retryInSeconds: DAY }], block);
    await db.inbox.markFailed([{ message: renewal, reason: 'x', retryInSeconds: undefined }], block);
    await add(job(2));
    const { lanes } = await ask({ command: 'status' });
    const parked = (type: string) =>
      lanes.find(({ lane }) => 'messageType' in lane && lane.messageType === type)?.parked;
    expect([parked('changed')?.count, parked('renew')?.count]).toEqual([2, 1]);
  });
});

describe('a history of adds, cancels, rollbacks, retries and stopped workers', () => {
  /** A committed add has an `id`, and a cancel a `result`. `place` was drawn under the key's lock, so it orders the commits. */
  type Change = { jobKey: string; place: number; id?: string; waits?: boolean; result?: string };

  it.each([1, 2, 3])(
    'loses no change, overlaps no runs and replaces no claimed job (seed %i)',
    async (seed) => {
      const ledger: Change[] = [];
      const starts: { id: string; place: number; early: boolean }[] = [];
      const [done, running, overlaps] = [[] as string[], new Set<string>(), [] as string[]];
      let [places, producing, timeHasPassed] = [0, true, false];

      function randomOf(stream: number): (below: number) => number {
        let state = seed * 7_919 + stream * 104_729;
        return (below) => {
          state = (state * 48_271) % 2_147_483_647;
          return state % below;
        };
      }

      async function produce(random: (below: number) => number): Promise<void> {
        for (let round = 0; round < 60; round++) {
          const { tx, commit, rollback } = await db.begin();
          const [jobKey, waits] = [`k${random(4)}`, random(4) === 0];
          const change =
            random(6) === 0
              ? { result: await inbox.cancel(tx, { ...key, jobKey }) }
              : {
                  waits,
                  ...(await inbox.add(tx, job(round, { jobKey, maxRetries: 1_000, ...(waits && later) }))),
                };
          const place = ++places;
          if (random(5) === 0) await rollback();
          else await commit().then(() => ledger.push({ jobKey, place, ...change }));
        }
      }

      async function workOnce(random: (below: number) => number): Promise<number> {
        const messages = await claim({ limit: 2, ...(random(2) === 0 && { perKey: 5 }) });
        for (const { externalMessageId: id, partitionKey } of messages) {
          if (running.has(String(partitionKey))) overlaps.push(id);
          running.add(String(partitionKey));
          starts.push({ id, place: ++places, early: !timeHasPassed });
        }
        for (const message of messages) {
          const { rowId, partitionKey } = message;
          await db.waiting();
          running.delete(String(partitionKey));
          const fate = producing ? random(6) : 5;
          if (fate === 0) await db.inbox.release([message]);
          else if (fate === 1)
            await db.inbox.markFailed([{ message, reason: 'x', retryInSeconds: 0 }], block);
          else if (fate === 2) {
            const expired = { locked_until_utc: secondsFromNow(-1) };
            await db.update('inbox', expired, { id: rowId });
            await db.update('keys', expired, { partition_key: String(partitionKey) });
          } else await finish(message).then(() => done.push(message.externalMessageId));
        }
        return messages.length;
      }

      const workers = [10, 11].map(randomOf).map(async (random) => {
        while (producing) await workOnce(random);
      });
      await Promise.all([1, 2, 3].map(randomOf).map(produce)).finally(() => {
        producing = false;
      });
      await Promise.all(workers);
      timeHasPassed = true;
      for (const table of ['inbox', 'keys'] as const)
        await db.update(table, { next_attempt_at_utc: secondsFromNow(-1) });
      await until(
        () => workOnce(randomOf(12)).then(() => db.rows('keys')),
        (keys) => keys.length === 0,
      );

      expect(overlaps).toEqual([]);
      expect(done.toSorted(), 'each claimed job ends once').toEqual(
        [...new Set(starts.map(({ id }) => id))].sort(),
      );
      expect(
        done.filter((id) => !ledger.some((change) => change.id === id)),
        'rolled back',
      ).toEqual([]);
      expect((await db.rows('inbox')).length, 'jobs that are left').toBe(done.length);
      ledger.sort((a, b) => a.place - b.place);
      for (const changes of Map.groupBy(ledger, ({ jobKey }) => jobKey).values()) {
        const ids = changes.flatMap(({ id }) => id ?? []);
        expect(
          done.filter((id) => ids.includes(id)),
          'order',
        ).toEqual(ids.filter((id) => done.includes(id)));
        for (const [at, { id, waits }] of changes.entries()) {
          if (id === undefined) continue;
          const runs = starts.filter((start) => start.id === id);
          const following = changes.slice(at + 1);
          if (following.length === 0) expect(done, 'the last add').toContain(id);
          if (waits)
            expect(
              runs.filter(({ early }) => early || following.length > 0),
              'early or replaced',
            ).toEqual([]);
          const end = following.find(({ result }) => result === 'cancelled' || result === 'unknown');
          if (end)
            expect(
              runs.filter(({ place }) => place > end.place),
              'after a cancel',
            ).toEqual([]);
        }
      }
    },
  );
});
