import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { Rejected, TransactionError } from '../../../../shared/index.ts';
import { inboxBatchHandlerFor } from '../../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { withTransactionFor } from '../../../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { sqsEvent } from '../../../../shared/testing/events.ts';
import { hang, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { limiter, meeting } from '../../../support/limiter.ts';

Object.assign(process.env, { POWERTOOLS_LOG_LEVEL: 'SILENT', POWERTOOLS_METRICS_DISABLED: 'true' });
const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const withTransaction = withTransactionFor(lambdaEngine);
const inboxHandler = inboxHandlerFor(lambdaEngine);
const joining = { settings, nested: 'join' } as const;
const joined = (work: () => unknown) => withTransaction(work, joining);
const write = (effect: string) => withTransaction(({ tx }) => db.effects.write(tx, effect), joining);
const effects = async () => (await db.effects.all()).sort();
const IDS = ['a', 'b', 'c', 'd'];
/** Any attempt that counts makes its message Failed. */
const type = { messageType: 'order.placed', settings, maxRetries: 0 };
const ingest = (ids: readonly string[], messageType = type.messageType) =>
  db.inbox.ingest(ids.map((externalMessageId) => inboxRow({ externalMessageId, messageType })));
const lasting = (ms: number) => ({ getRemainingTimeInMillis: () => ms });

beforeEach(() => db.clear());
afterAll(async () => {
  await closeConnections();
  await db.drop();
});

type Work = (id: string, signal: AbortSignal) => Promise<unknown>;

/** Each runs `work` for four messages side by side, in one invocation, and checks that no attempt has failed. */
const handlers: Readonly<Record<string, (work: Work) => Promise<void>>> = {
  async inboxHandler(work) {
    await ingest(IDS);
    const handler = inboxHandler(type, async ({ id }, { signal }) => void (await work(id, signal)));
    expect(await handler({})).toMatchObject({ handled: 4, failed: 0 });
  },
  async 'inboxHandler with a rate'(work) {
    await ingest(IDS);
    const options = { ...type, rate: { max: 100, perSeconds: 60 } };
    const handler = inboxHandler(options, async ({ id }, { signal }) => void (await work(id, signal)));
    expect(await handler({})).toMatchObject({ handled: 4, failed: 0 });
  },
  async 'inboxHandler with two types'(work) {
    await ingest(['a'], 'one');
    await ingest(['b', 'c', 'd'], 'two');
    const each = { maxRetries: 0, handle: async ({ id }, { signal }) => void (await work(id, signal)) };
    expect(await inboxHandler({ one: each, two: each }, { settings })({})).toMatchObject({ handled: 4 });
  },
  async 'inboxHandler in four invocations'(work) {
    await ingest(IDS);
    const options = { ...type, parallelism: 1, batchSize: 1 };
    const handler = inboxHandler(options, async ({ id }, { signal }) => void (await work(id, signal)));
    await Promise.all(IDS.map(() => handler({})));
    expect(await db.count('inbox', { state: 2 })).toBe(4);
  },
  async inboxBatchHandler(work) {
    await ingest(IDS);
    const handler = inboxBatchHandlerFor(lambdaEngine)({ ...type, batchSize: 1 }, async (all, { signal }) => {
      for (const { id } of all) await work(id, signal);
    });
    expect(await handler({})).toMatchObject({ handled: 4, failed: 0 });
  },
  async onFailed(work) {
    await ingest(IDS);
    const onFailed = async ({ id }, { signal }) => void (await work(id, signal));
    const handler = inboxHandler({ ...type, onFailed }, () => Promise.reject(new Rejected('no')));
    expect(await handler({})).toMatchObject({ failed: 4 });
  },
  async sqsConsumer(work) {
    const consumer = sqsConsumerFor(lambdaEngine)(
      { settings },
      async ({ payload }, { signal }) => void (await work(String(payload), signal)),
    );
    const event = sqsEvent(IDS.map((payload) => ({ messageType: 'order.placed', payload })));
    expect(await consumer(event)).toEqual({ batchItemFailures: [] });
  },
};

describe.each(Object.entries(handlers))('the first join in %s', (_, run) => {
  it('rolls the open transactions back for free, and then they run one at a time', async () => {
    const [limit, allOpen] = [limiter(), meeting(4)];
    const others: number[] = [];
    let open = 0;
    await run(async (id) => {
      others.push(open++);
      await allOpen();
      await limit(() => write(id)).finally(() => open--);
    });
    expect([await effects(), others]).toEqual([IDS, [0, 1, 2, 3, 0, 0, 0, 0]]);
  });

  it('rejects nothing in their code, where a promise that is not awaited yet would end the process', async () => {
    const [allOpen, errors] = [meeting(4), [] as unknown[]];
    let calls = 0;
    await run(async (id, signal) => {
      calls++;
      await allOpen();
      await write(id).catch((error) => errors.push(error));
      if (signal.aborted) errors.push(signal.reason);
    });
    expect([await effects(), calls, errors]).toEqual([IDS, 8, []]);
  });
});

it("runs no handler with onLeaseLost: 'fail' a second time, and later ones one at a time", async () => {
  const [allOpen, others] = [meeting(4), [] as number[]];
  let open = 0;
  const handler = inboxHandler({ ...type, onLeaseLost: 'fail' }, async ({ id }) => {
    others.push(open++);
    await allOpen();
    await write(id).finally(() => open--);
  });
  for (const ids of [IDS, ['e', 'f']]) {
    await ingest(ids);
    expect(await handler({})).toMatchObject({ handled: ids.length, failed: 0 });
  }
  expect([await effects(), others]).toEqual([
    [...IDS, 'e', 'f'],
    [0, 1, 2, 3, 0, 0],
  ]);
});

it("does not undo the only transaction that is open beside a handler with onLeaseLost: 'fail'", async () => {
  await ingest(['mail'], 'mail');
  await ingest(['pay'], 'pay');
  const [bothOpen, booked] = [meeting(2), Promise.withResolvers<void>()];
  let calls = 0;
  async function mail() {
    await bothOpen();
    // As behind a limiter, the payment's task runs in this message's context.
    if (++calls === 1) await write('pay').then(() => booked.resolve());
    await write('mail');
  }
  const pay = { onLeaseLost: 'fail', handle: () => bothOpen().then(() => booked.promise) } as const;
  expect(await inboxHandler({ mail: { handle: mail }, pay }, { settings })({})).toMatchObject({ handled: 2 });
  expect(await effects()).toEqual(['mail', 'pay']);
});

it("still undoes two transactions that may hold each other's writes beside such a handler", async () => {
  await ingest(['a', 'b'], 'mail');
  await ingest(['pay'], 'pay');
  const [allOpen, allJoined] = [meeting(3), meeting(3)];
  let calls = 0;
  async function mail({ id }: { id: string }) {
    calls++;
    await allOpen();
    await write(id).finally(allJoined);
  }
  const pay = { onLeaseLost: 'fail', handle: () => allOpen().then(allJoined) } as const;
  await inboxHandler({ mail: { handle: mail }, pay }, { settings })({});
  expect([calls, await effects()]).toEqual([4, ['a', 'b']]);
});

it('names the join, and advises no longer timeout, if joined calls wait for each other', async () => {
  await ingest(['a']);
  const skip = stopClock();
  const handler = inboxHandler(type, async () => {
    const loaded = Promise.withResolvers<unknown>();
    const calls = [joined(() => loaded.promise), joined(() => 'row').then(loaded.resolve, loaded.reject)];
    // The handler is asked to stop one second before its limit of 58.5 s.
    skip(57_600);
    await Promise.all(calls);
  });
  await handler({}, lasting(60_000));
  const [row] = await db.rows('inbox');
  expect(row?.last_error).toMatch(/^Timed out after 58.5 s: .*nested: 'join' was still waiting for its turn/);
  expect(row?.last_error).not.toContain('timeout');
});

it('starts no attempt while the code of one that was rolled back still runs', async () => {
  const [allOpen, log] = [meeting(4), [] as string[]];
  let calls = 0;
  await handlers['inboxHandler']?.(async (id) => {
    const call = ++calls;
    if (call > 4) log.push('runs again');
    await allOpen();
    if (call === 1) log.push(await sleep(200, 'the slow one ends'));
    await write(id);
  });
  expect(log[0]).toBe('the slow one ends');
});

it("charges no message for standing behind a rolled-back attempt's tasks in a limiter", async () => {
  const [limit, allOpen] = [limiter(), meeting(4)];
  const lines = (id: string) => [1, 2, 3].map((n) => `${id}${n}`);
  await handlers['inboxHandler']?.(async (id) => {
    await allOpen();
    await Promise.all(lines(id).map((line) => limit(() => sleep(30).then(() => write(line)))));
  });
  expect(await effects()).toEqual(IDS.flatMap(lines));
});

it('repeats nothing if the first join comes alone, and leaves other handlers parallel', async () => {
  let calls = 0;
  const handler = inboxHandler(type, ({ id }) => ++calls && write(id));
  for (const ids of [['first'], ['second', 'third']]) {
    await ingest(ids);
    await handler({});
  }
  expect(calls).toBe(3);
  await handlers['inboxHandler']?.(meeting(4));
});

it('goes on after an attempt whose code never ends, and refuses what that code joins later', async () => {
  const [skip, resume] = [stopClock(), Promise.withResolvers<void>()];
  let late: Promise<unknown> | undefined;
  const handler = inboxHandler(type, async ({ id }) => {
    await write(id);
    if (id !== 'hangs') {
      resume.resolve();
      return void (await late?.catch(() => undefined));
    }
    late = resume.promise.then(() => write('late'));
    skip(60_000);
    await hang();
  });
  for (const id of ['hangs', 'next']) {
    await ingest([id]);
    await handler({}, lasting(60_000));
  }
  await expect(late).rejects.toThrow(TransactionError);
  expect(await effects()).toEqual(['next']);
});

it('gives a message back for free if its run is stopped while it waits for another invocation', async () => {
  const [started, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const handler = inboxHandler({ ...type, parallelism: 1 }, async ({ id }) => {
    await write(id);
    started.resolve();
    await finish.promise;
  });
  await ingest(['long']);
  const long = handler({});
  await started.promise;
  await ingest(['waits']);
  const stop = new AbortController();
  const waiting = handler({}, { shutdown: stop.signal });
  await expect.poll(() => db.count('inbox', { state: 1 })).toBe(2);
  stop.abort();
  expect(await waiting).toMatchObject({ claimed: 1, handled: 0, failed: 0 });
  finish.resolve();
  await long;
  expect(await effects()).toEqual(['long', 'waits']);
});

describe('joined calls of one parent', () => {
  it('take turns, in order, also inside a joined call', async () => {
    const step = (name: string, more?: () => Promise<unknown>) =>
      joined(async () => {
        await write(`${name} begins`);
        await more?.();
        await write(`${name} ends`);
      });
    await joined(() => Promise.all([step('a', () => Promise.all([step('a1'), step('a2')])), step('b')]));
    expect((await db.effects.all()).join()).toBe(
      'a begins,a1 begins,a1 ends,a2 begins,a2 ends,a ends,b begins,b ends',
    );
  });

  it('commit without an await, if only their turn made them late', async () => {
    await ingest(['m']);
    const work = async () => {
      const first = write('a');
      void joined(() => sleep(20).then(() => write('b')));
      await first;
    };
    await inboxHandler(type, work)({});
    await joined(work);
    expect(await effects()).toEqual(['a', 'a', 'b', 'b']);
  });

  it.each([
    ['withTransaction', (work) => withTransaction(work, { settings, context: lasting(60_000) })],
    ['a handler', (work) => ingest(['m']).then(() => inboxHandler(type, work)({}, lasting(60_000)))],
  ])('in %s stop waiting for each other at the time limit', async (_, run) => {
    const skip = stopClock();
    let second: Promise<unknown> | undefined;
    await run(async () => {
      const first = joined(() => Promise.resolve().then(() => second));
      second = write('never');
      skip(60_000);
      await Promise.all([first, second]);
    }).catch(() => undefined);
    await expect(second).rejects.toThrow(TransactionError);
    expect(await effects()).toEqual([]);
  });

  it("give a limiter's slot back when the transaction ends while they wait", async () => {
    const limit = limiter();
    const failing = joined(() =>
      Promise.all([joined(hang), limit(() => write('never')), Promise.reject(new Error('no'))]),
    );
    await expect(failing).rejects.toThrow('no');
    expect(await limit(async () => 'free')).toBe('free');
  });
});

it('does not end the process over a refused join that is not awaited', async () => {
  const late = Promise.withResolvers<void>();
  const failing = joined(() => {
    void late.promise.then(() => void write('late'));
    throw new Error('no');
  });
  await expect(failing).rejects.toThrow('no');
  late.resolve();
  // Vitest fails the run on an unhandled rejection.
  await sleep(0);
  expect(await effects()).toEqual([]);
});
