/** An ordinary mistake in an application loses nothing, and the right programs that resemble one still work. */
import middy from '@middy/core';
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { messageId, Rejected, textPayload } from '../../shared/index.ts';
import { inboxBatchHandlerFor } from '../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../shared/lambda/functions/sqs-consumer.ts';
import { transactionalFor } from '../../shared/lambda/functions/transactional.ts';
import { withTransactionFor } from '../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { lambdaContext, sqsEvent } from '../../shared/testing/events.ts';
import { stopClock } from '../support/clock.ts';
import { engine } from '../support/engine/engine.ts';
import { lambdaEngine } from '../support/engine/lambda.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { justAfter } from '../support/just-after.ts';

const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const withTransaction = withTransactionFor(lambdaEngine);
const inboxHandler = inboxHandlerFor(lambdaEngine);
const transactional = transactionalFor(lambdaEngine);
let skip: (ms: number) => void;
beforeEach(() => {
  skip = stopClock();
  return db.clear();
});
afterAll(() => closeConnections().then(() => db.drop()));

const TIMEOUT_SECONDS = 200;
const context = () => lambdaContext({ timeoutSeconds: TIMEOUT_SECONDS });
const type = { messageType: 'order.placed', retry: { firstSeconds: 600 }, settings };
const message = { destination: 'orders', messageType: 'order.placed', payload: {} };
const invalid = { ...message, payload: Number.NaN };
const ignore = () => undefined;
const route = (options = {}) =>
  middy({ timeoutEarlyInMillis: 0 }).use(transactional({ settings, ...options }));

/** Runs a handler on one new message, and answers what became of it. */
async function deliver(handler): Promise<string> {
  await db.inbox.ingest([inboxRow()]);
  await handler({}, context());
  const [{ state, last_error }] = await db.rows('inbox');
  return state === 2 ? 'committed' : `${state === 3 ? 'Failed' : 'waiting'}: ${last_error}`;
}

const settled = (call: Promise<unknown>) => call.then(() => 'committed', String);

/** Each runs the work once, after a write, and answers how it ended. */
const producers = {
  withTransaction: (work) => settled(withTransaction(work, { settings })),
  'transactional()': (work) => settled(route().handler((_, { relaybox }) => work(relaybox))({}, context())),
};
const handlers = {
  inboxHandler: (work) => deliver(inboxHandler(type, (_, tools) => work(tools))),
  inboxBatchHandler: (work) => deliver(inboxBatchHandlerFor(lambdaEngine)(type, (_, tools) => work(tools))),
};
const others = {
  async onFailed(work) {
    const onFailed = (_, tools) => work(tools);
    await deliver(inboxHandler({ ...type, onFailed }, () => Promise.reject(new Rejected('no'))));
    return (await db.effects.all()).length > 0 ? 'committed' : 'not committed';
  },
  async sqsConsumer(work) {
    const consumer = sqsConsumerFor(lambdaEngine)({ settings }, (_, tools) => work(tools));
    const { batchItemFailures } = await consumer(sqsEvent(message), context());
    return batchItemFailures.length === 0 ? 'committed' : 'not committed';
  },
};

const writing = (work) => (tools) => db.effects.write(tools.tx, 'order').then(() => work(tools));
const stored = async () => [(await db.effects.all()).length, await db.count('outbox')];

async function nested(tx, end: string, work: () => Promise<unknown>): Promise<void> {
  await tx.query('BEGIN TRANSACTION', []);
  await work();
  await tx.query(end, []);
}

const mistakes = {
  'a refused add that is caught': ({ outbox }) => outbox.add(invalid).catch(ignore),
  'a refused add that is not awaited': ({ outbox }) => void outbox.add(invalid),
  'a refused add that has ended before the return'({ tx, outbox }) {
    void outbox.add(invalid);
    return db.effects.write(tx, 'later');
  },
  async 'a refused messageId() that is caught'({ outbox }) {
    try {
      await outbox.add({ ...message, id: messageId('placed', undefined) });
    } catch {
      // A helper only logs its errors.
    }
  },
  'a refused textPayload() that is caught': ({ outbox }) =>
    (async () => outbox.add({ ...message, payload: textPayload('') }))().catch(ignore),
  'a refused job that is caught': ({ inbox }) => inbox.add({ source: 'shop', id: 'a' }).catch(ignore),
  'a refused cancel that is caught': ({ outbox }) => outbox.cancel('no UUID').catch(ignore),
  'a refused add in a nested transaction that commits': ({ tx, outbox }) =>
    nested(tx, 'COMMIT', () => outbox.add(invalid).catch(ignore)),
  'a refused add before a nested transaction that rolls back': ({ tx, outbox }) =>
    outbox.add(invalid).catch(() => nested(tx, 'ROLLBACK', async () => {})),
  'a nested call that is caught': () =>
    withTransaction(({ outbox }) => outbox.add(message), { settings }).catch(ignore),
  'a nested call that is not awaited': () =>
    void withTransaction(({ outbox }) => outbox.add(message), { settings }),
  'a returned error': () => new Error('no stock'),
  'returned promises': ({ outbox }) => [1, 2].map(async () => outbox.add(message)),
};

describe.each(Object.entries({ ...producers, ...handlers, ...others }))('in %s', (name, run) => {
  test.each(Object.entries(mistakes))('%s commits nothing, and is not retried', async (_, mistake) => {
    const outcome = await run(writing(mistake));
    expect(outcome).toMatch(
      name in handlers ? /^Failed: / : /^(?:TransactionError|WrongReturn|not committed)/,
    );
    expect(await stored()).toEqual([0, 0]);
  });

  test("a nested transaction's rollback undoes a refused add", async () => {
    const work = ({ tx, outbox }) =>
      nested(tx, 'ROLLBACK', () => outbox.add(invalid).catch(ignore)).then(() => outbox.add(message));
    expect([await run(writing(work)), await stored()]).toEqual(['committed', [1, 1]]);
  });

  test('a business code is no status', async () => {
    expect([await run(writing(() => ({ statusCode: 1000 }))), await stored()]).toEqual(['committed', [1, 0]]);
  });

  test('an add after the commit is rejected', async () => {
    const kept = [];
    await run(writing(({ outbox }) => kept.push(outbox)));
    await expect(kept[0].add(message)).rejects.toThrow('The transaction has ended');
  });
});

const read = ({ tx }) => tx.query('SELECT 1 AS one', []);
const readUnion = ({ tx }) => tx.query('(SELECT 1 AS one) UNION (SELECT 1)', []);
const writeLate = ({ tx }) => db.effects.write(tx, 'late');
const addLate = ({ outbox }) => outbox.add(message);

const forgotten = {
  writes: writeLate,
  'adds a message': addLate,
  'looks, and then writes': (tools) => read(tools).then(() => writeLate(tools)),
  'looks twice at once, and writes after the first': (tools) =>
    Promise.all([read(tools).then(() => writeLate(tools)), read(tools)]),
  'writes in a nested transaction': (tools) => nested(tools.tx, 'COMMIT', () => writeLate(tools)),
};

describe.each(Object.entries({ ...producers, ...handlers, ...others }))('just after %s', (name, run) => {
  test.each(Object.entries(forgotten))('a forgotten function that %s commits nothing', async (_, use) => {
    const outcome = await run(writing((tools) => void justAfter(() => use(tools)).catch(ignore)));
    expect(outcome).toMatch(
      name in others ? /^not committed/ : /^(?:waiting|TransactionError): .*just after/,
    );
    expect(await stored()).toEqual([0, 0]);
  });

  test.each([
    ['a read', read],
    ['a union that begins with a bracket', readUnion],
  ])('%s is run, and the work commits', async (_, use) => {
    let answer: Promise<unknown>;
    const work = (tools) => {
      answer = justAfter(() => use(tools));
    };
    expect([await run(writing(work)), await stored()]).toEqual(['committed', [1, 0]]);
    expect(await answer).toMatchObject({ rows: [{ one: 1 }] });
  });

  test.each([
    ['alone', ignore],
    ['while a late read runs', read],
  ])('the uses of a timer are refused %s, and the work commits', async (_, gauge) => {
    const refusals = Promise.withResolvers<unknown[]>();
    const work = (tools) => {
      const useAll = () => Promise.all([writeLate, addLate, read].map((use) => use(tools).catch(String)));
      void justAfter(() => gauge(tools));
      setImmediate(() => refusals.resolve(useAll()));
    };
    expect([await run(writing(work)), await stored()]).toEqual(['committed', [1, 0]]);
    expect(await refusals.promise).toEqual(
      Array(3).fill(expect.stringContaining('The transaction has ended')),
    );
  });
});

describe.each(Object.entries(handlers))('the message of %s', (_, run) => {
  test('is Failed with the refusal as its reason, even if the handler throws something else', async () => {
    const work = ({ outbox }) => outbox.add(invalid).catch(() => Promise.reject(new Error('wrapped')));
    expect(await run(work)).toMatch(/^Failed: .*payload was refused/);
  });

  test("keeps the reason of the handler's own Rejected", async () => {
    const work = ({ outbox }) => outbox.add(invalid).catch(() => Promise.reject(new Rejected('too large')));
    expect(await run(work)).toMatch(/^Failed: .*too large$/);
  });

  test('is Failed if it returns a failure, whose data stays out of the reason', async () => {
    const outcome = await run(writing(() => [{ data: null, error: { to: 'private' } }]));
    expect(outcome).toMatch(/^Failed: .*returned a list with { error }.*throw an error/);
    expect([outcome.includes('private'), await stored()]).toEqual([false, [0, 0]]);
  });
});

describe('a handler that returns after its signal has aborted', () => {
  /** The abort comes a second before the limit, and the limit at least a second before Lambda's. */
  function passTheAbort(signal: AbortSignal): void {
    while (!signal.aborted) skip(250);
  }

  test.each(Object.entries({ ...handlers, ...others }))(
    'is rolled back in %s if it has taken it',
    async (_, run) => {
      expect(await run(writing(({ signal }) => passTheAbort(signal)))).toMatch(/^(?:waiting|not committed)/);
      expect(await stored()).toEqual([0, 0]);
    },
  );

  test.each(Object.entries({ ...handlers, ...others }))('commits in %s if it has not', async (_, run) => {
    const abort = vi.spyOn(AbortController.prototype, 'abort');
    function work(): void {
      abort.mockClear();
      while (abort.mock.calls.length === 0) skip(250);
      abort.mockRestore();
    }
    expect([await run(writing(work)), await stored()]).toEqual(['committed', [1, 0]]);
  });

  test('can replace it with one of its own', async () => {
    const { signal } = new AbortController();
    const work = (tools) => void expect(Object.assign(tools, { signal }).signal).toBe(signal);
    expect(await handlers.inboxHandler(work)).toBe('committed');
  });

  test('is retried if it answers the abort with a failure', async () => {
    const work = ({ signal }) => passTheAbort(signal) ?? { ok: false };
    expect(await handlers.inboxHandler(work)).toMatch(/^waiting: Timed out/);
  });
});

describe.each(Object.entries(producers))('a failure that is returned to %s', (_, run) => {
  const failing = (work) => (tools) => work(tools).then(() => [{ id: 1 }, new Error('No user 2')]);

  test('is not refused after a read', async () => {
    expect([await run(failing(read)), await db.openTransactions()]).toEqual(['committed', 0]);
  });

  test.each([
    ['a write', writeLate],
    ['an add', addLate],
    [
      'a read and a forgotten write',
      (tools) => read(tools).then(() => void justAfter(() => writeLate(tools)).catch(ignore)),
    ],
  ])('is refused after %s', async (_, work) => {
    expect([await run(failing(work)), await stored()]).toEqual([
      expect.stringMatching(/^WrongReturn/),
      [0, 0],
    ]);
  });
});

describe('withTransaction', () => {
  test.each([{ statusCode: 500 }, [new Response('', { status: 502 })], { batchItemFailures: [{}] }])(
    'rolls back and throws for %j, but returns it if the transaction has only read',
    async (result) => {
      await expect(
        withTransaction(
          writing(() => result),
          { settings },
        ),
      ).rejects.toMatchObject({ name: 'WrongReturn' });
      expect([await withTransaction(() => result, { settings }), await stored()]).toEqual([result, [0, 0]]);
      expect(await withTransaction((tools) => read(tools).then(() => result), { settings })).toBe(result);
    },
  );

  test.each([
    { statusCode: 401 },
    { ok: false },
    { error: new Error('declined') },
    { id: 1, statusCode: 500 },
    ignore,
  ])('commits and returns %j', async (result) => {
    expect([
      await withTransaction(
        writing(() => result),
        { settings },
      ),
      await stored(),
    ]).toEqual([result, [1, 0]]);
  });
});

describe('behind transactional()', () => {
  const respond =
    (response: unknown) =>
    (_, { relaybox }) =>
      writing(() => response)(relaybox);
  const add = (options = {}) =>
    withTransaction(({ outbox }) => outbox.add(message), { settings, ...options });

  test('a caught refusal can be answered with a status that rolls back', async () => {
    const handler = route().handler((_, { relaybox }) =>
      writing(({ outbox }) => outbox.add(invalid).catch(() => ({ statusCode: 413 })))(relaybox),
    );
    expect([await handler({}, context()), await stored()]).toEqual([{ statusCode: 413 }, [0, 0]]);
  });

  test('rollbackOn can keep the writes of a fault', async () => {
    await route({ rollbackOn: () => false }).handler(respond({ statusCode: 503 }))({}, context());
    expect(await stored()).toEqual([1, 0]);
  });

  test('a hook that makes middy skip the commit fails the request, unless it would roll back anyway', async () => {
    const skipping = () => route().use({ after: ({ response }) => ({ ...response }) });
    await expect(skipping().handler(respond({ statusCode: 201 }))({}, context())).rejects.toThrow(
      'skipped the commit',
    );
    expect(await skipping().handler(respond({ statusCode: 404 }))({}, context())).toEqual({
      statusCode: 404,
    });
    expect(await stored()).toEqual([0, 0]);
  });

  test("a call is not nested in the route's caller, or in a hook after the rollback", async () => {
    const gate = Promise.withResolvers<void>();
    const handler = middy({ timeoutEarlyInMillis: 0 })
      .use({ onError: async () => void (await add()) })
      .use(transactional({ settings }))
      .handler(() => gate.promise.then(() => Promise.reject(new Error('declined'))));
    const request = handler({}, context());
    await add();
    gate.resolve();
    await expect(request).rejects.toThrow('declined');
    expect(await stored()).toEqual([0, 2]);
  });

  test('a call in a later before hook is nested', async () => {
    const handler = route()
      .before(async ({ context }) => void (await add({ context }).catch(ignore)))
      .handler(respond({ statusCode: 201 }));
    await expect(handler({}, context())).rejects.toThrow('was refused inside another');
    expect(await stored()).toEqual([0, 0]);
  });

  test('a nested call fails only its own request', async () => {
    const gate = Promise.withResolvers<void>();
    const beside = producers['transactional()'](writing(() => gate.promise));
    expect(await producers['transactional()'](() => add().catch(ignore))).toContain(
      'was refused inside another',
    );
    gate.resolve();
    expect([await beside, await stored()]).toEqual(['committed', [1, 0]]);
  });
});
