import middy from '@middy/core';
import { afterAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { warnOnce } from '../../../../shared/core/warn.ts';
import { defineMessages, Rejected, TransactionError } from '../../../../shared/index.ts';
import { inboxBatchHandlerFor } from '../../../../shared/lambda/functions/inbox-batch-handler.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { transactionalFor } from '../../../../shared/lambda/functions/transactional.ts';
import {
  type WithTransactionOptions,
  withTransactionFor,
} from '../../../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { lambdaContext, sqsEvent } from '../../../../shared/testing/events.ts';
import { stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { reachableEngine } from '../../../support/engine/lambda.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../support/patience.ts';
import { until } from '../../../support/until.ts';

// The real one speaks once per process, which would hide a wrong warning from every later test.
vi.mock('../../../../shared/core/warn.ts');
const said = () => vi.mocked(warnOnce).mock.calls.map(([text]) => text);
const warnings = () => said().filter((text) => !text.includes('is deprecated'));

Object.assign(process.env, { POWERTOOLS_LOG_LEVEL: 'SILENT', POWERTOOLS_METRICS_DISABLED: 'true' });
const db = await engine.createDatabase();
const settingsOf = (url: string) => readSettings({ RELAYBOX_DATABASE_URL: url });
const settings = settingsOf(db.url);
const withTransaction = withTransactionFor(reachableEngine);
const join = { settings: settingsOf(db.url), nested: 'join' } as const;
const message = { destination: 'orders', messageType: 'order.placed', payload: { orderId: '1' } };
const failure = new Error('no stock');

const write = (effect: string, options: WithTransactionOptions = join) =>
  withTransaction(({ tx }) => db.effects.write(tx, effect), options);
const outer = (work: () => Promise<unknown>) => withTransaction(work, { settings });
const thenFail = (work: () => Promise<unknown>) => () => work().then(() => Promise.reject(failure));

// A wake and a rollback have short time limits.
let skip: (ms: number) => void;
beforeEach(() => {
  skip = stopClock();
});
beforeEach(async () => {
  vi.mocked(warnOnce).mockClear();
  await db.clear();
});
afterAll(async () => {
  await closeConnections();
  await db.drop();
});

const type = { messageType: 'cause', settings };
async function handle(handler: (event: unknown) => Promise<unknown>) {
  await db.inbox.ingest([inboxRow({ messageType: 'cause' })]);
  await handler({});
}

const surroundings: Readonly<Record<string, (work: () => Promise<unknown>) => Promise<unknown>>> = {
  withTransaction: (work) => outer(work).catch(() => undefined),
  inboxHandler: (work) => handle(inboxHandlerFor(reachableEngine)(type, async () => void (await work()))),
  inboxBatchHandler: (work) =>
    handle(inboxBatchHandlerFor(reachableEngine)(type, async () => void (await work()))),
  onFailed: (work) =>
    handle(
      inboxHandlerFor(reachableEngine)({ ...type, onFailed: async () => void (await work()) }, () => {
        throw new Rejected('no');
      }),
    ),
  sqsConsumer: (work) =>
    sqsConsumerFor(reachableEngine)({ settings }, async () => void (await work()))(
      sqsEvent({ messageType: 'cause', payload: 1 }),
    ),
};

describe.each(Object.entries(surroundings))('inside %s', (_, run) => {
  it('a joined call commits with the transaction, and not before', async () => {
    let open: number | undefined;
    await run(async () => {
      await withTransaction(({ outbox }) => outbox.add(message), join);
      await write('a');
      open = await db.openTransactions();
    });
    expect([open, await db.effects.all(), await db.count('outbox'), warnings()]).toEqual([1, ['a'], 1, []]);
  });

  it('a joined call rolls back with the transaction', async () => {
    await run(thenFail(() => write('a')));
    expect(await db.effects.all()).toEqual([]);
  });

  it('nothing commits after a joined call has thrown, even if its error is caught', async () => {
    await run(async () => {
      await write('a');
      await withTransaction(() => Promise.reject(failure), join).catch(() => undefined);
    });
    expect(await db.effects.all()).toEqual([]);
  });

  it('nothing commits while a joined call still runs, not even what it calls later', async () => {
    const gate = Promise.withResolvers<void>();
    let forgotten: Promise<unknown> | undefined;
    await run(async () => {
      await write('a');
      forgotten ??= withTransaction(() => gate.promise.then(() => write('b')), join);
      void withTransaction(() => gate.promise.then(() => Promise.reject(failure)), join);
    });
    gate.resolve();
    await expect(forgotten).rejects.toThrow(TransactionError);
    expect(await db.effects.all()).toEqual([]);
  });

  it('a join that starts after the code has thrown is refused', async () => {
    const gate = Promise.withResolvers<void>();
    let late: Promise<unknown> | undefined;
    await run(async () => {
      late ??= gate.promise.then(() => write('a'));
      throw failure;
    });
    gate.resolve();
    await expect(late).rejects.toThrow(TransactionError);
    expect(await db.effects.all()).toEqual([]);
  });

  it.each([
    ['separate', []],
    [
      undefined,
      [expect.stringMatching(/^withTransaction .* tools .* as an argument, .* nested: 'separate'/)],
    ],
  ] as const)('a call with nested: %s commits alone', async (nested, expected) => {
    let first: Promise<unknown> | undefined;
    await run(thenFail(() => (first ??= write('a', { settings, nested }))));
    expect([await db.effects.all(), warnings()]).toEqual([['a'], expected]);
  });

  it.each(['join', undefined] as const)(
    'a call with nested: %s is not nested after the end',
    async (nested) => {
      const gate = Promise.withResolvers<void>();
      let late: Promise<unknown> | undefined;
      await run(async () => {
        late = gate.promise.then(() => write('a', { settings, nested }));
      });
      gate.resolve();
      await late;
      expect([await db.effects.all(), warnings()]).toEqual([['a'], []]);
    },
  );
});

it('gives a joining call its own transaction where there is none, also beside an open one', async () => {
  const beside = Promise.withResolvers<void>();
  const open = outer(thenFail(() => beside.promise));
  await write('a');
  beside.resolve();
  await expect(open).rejects.toBe(failure);
  expect([await db.effects.all(), warnings()]).toEqual([['a'], []]);
});

it('runs forty levels on one connection and one tx, and returns the result', async () => {
  const txs = new Set<unknown>();
  const descend = (depth: number): Promise<number> =>
    withTransaction(
      async ({ tx }) => {
        await db.effects.write(tx, `level ${depth}`);
        txs.add(tx);
        return depth === 40 ? depth : await descend(depth + 1);
      },
      { ...join, poolSize: 1 },
    );
  expect([await descend(1), txs.size, (await db.effects.all()).length]).toEqual([40, 1, 40]);
});

it("passes a joined call's error through an ORM's rollback", async () => {
  const done = withTransaction(
    async ({ tx }) => {
      await tx.query(engine.name === 'postgres' ? 'BEGIN' : 'BEGIN TRANSACTION');
      await withTransaction(() => Promise.reject(failure), join).finally(() => tx.query('ROLLBACK'));
    },
    { settings },
  );
  await expect(done).rejects.toBe(failure);
});

it('joins the innermost transaction on its own database', async () => {
  const other = await engine.createDatabase();
  onTestFinished(() => closeConnections().then(() => other.drop()));
  const elsewhere = { settings: settingsOf(other.url) };
  const done = outer(
    thenFail(async () => {
      await withTransaction(() => write('in the separate one'), { settings, nested: 'separate' });
      await withTransaction(() => write('past the other database'), elsewhere);
      await write('on the other database', { ...elsewhere, nested: 'join' });
    }),
  );
  await expect(done).rejects.toBe(failure);
  expect([await db.effects.all(), await other.effects.all(), warnings()]).toEqual([
    ['in the separate one'],
    ['on the other database'],
    [],
  ]);
});

it('does not join a transaction of another engine', async () => {
  const other = withTransactionFor({ ...reachableEngine, name: 'other' });
  await expect(
    other(
      thenFail(() => write('a')),
      { settings },
    ),
  ).rejects.toBe(failure);
  expect(await db.effects.all()).toEqual(['a']);
});

it("applies each call's options to its own adds, and wakes once after the commit", async () => {
  const schema = z.object({ cents: z.number() });
  const messages = defineMessages({ paid: { destination: 'payments', schema } });
  const woken: number[] = [];
  const wake = async () => void woken.push(await db.count('outbox'));
  const [ownWake, unusedWake] = [vi.fn(async () => undefined), vi.fn(async () => undefined)];
  await withTransaction(
    async ({ outbox }) => {
      await withTransaction(
        async ({ outbox: own }) => {
          await expect(own.add(message as never)).rejects.toMatchObject({ field: 'messageType' });
          await own.add({ messageType: 'paid', payload: { cents: 1 } });
          await outbox.add(message);
        },
        { ...join, messages, wake: ownWake },
      );
      await withTransaction((own) => own.outbox.add(message), join);
      await withTransaction(() => undefined, { ...join, wake: unusedWake });
    },
    { settings, wake },
  );
  expect([woken, ownWake.mock.calls.length, unusedWake.mock.calls.length]).toEqual([[3], 1, 0]);
});

it('refuses to join, and commits nothing, in work that its time limit has cut off', async () => {
  await write('warm');
  const done = withTransaction(
    async () => {
      await write('early');
      skip(LONG_MS);
      await until(
        () => db.openTransactions(),
        (count) => count === 0,
      );
      await write('late');
    },
    { settings, context: { getRemainingTimeInMillis: () => LONG_MS } },
  );
  await expect(done).rejects.toThrow(TransactionError);
  expect(await db.effects.all()).toEqual(['warm']);
});

it('refuses a parallel branch that asks to join after another branch has failed the transaction', async () => {
  const gate = Promise.withResolvers<void>();
  let late: Promise<unknown> | undefined;
  const done = outer(() => {
    late = gate.promise.then(() => write('a'));
    return Promise.all([late, Promise.reject(failure)]);
  });
  await expect(done).rejects.toBe(failure);
  gate.resolve();
  await expect(late).rejects.toThrow(TransactionError);
  expect(await db.effects.all()).toEqual([]);
});

it("warns that 'join' is deprecated, and names what stays unsafe", async () => {
  await write('a');
  expect(said()).toEqual([
    expect.stringMatching(
      /deprecated.*as an argument.*loses the async context.*several handlers.*concurrent/,
    ),
  ]);
});

it('is not nested behind transactional()', async () => {
  const handler = middy()
    .use(transactionalFor(reachableEngine)({ settings }))
    .handler(thenFail(() => write('a')));
  await expect(handler({}, lambdaContext())).rejects.toBe(failure);
  expect(await db.effects.all()).toEqual(['a']);
});

it('rejects any other value of nested', async () => {
  await expect(write('a', { settings, nested: true as never })).rejects.toThrow(/nested/);
});
