import middy from '@middy/core';
import { afterAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { warnOnce } from '../../../../shared/core/warn.ts';
import { Rejected, TransactionError } from '../../../../shared/index.ts';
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

// The real one speaks once per process, which would hide a wrong warning from every later test.
vi.mock('../../../../shared/core/warn.ts');
const warnings = () => vi.mocked(warnOnce).mock.calls.map(([text]) => text);

Object.assign(process.env, { POWERTOOLS_LOG_LEVEL: 'SILENT', POWERTOOLS_METRICS_DISABLED: 'true' });
const db = await engine.createDatabase();
const settingsOf = (url: string) => readSettings({ RELAYBOX_DATABASE_URL: url });
const settings = settingsOf(db.url);
const withTransaction = withTransactionFor(reachableEngine);
const REFUSED = /refused inside another transaction/;
const failure = new Error('no stock');

type Work = (tools) => Promise<unknown>;

const write = (effect: string, options: WithTransactionOptions = { settings }) =>
  withTransaction(({ tx }) => db.effects.write(tx, effect), options);
const outer = (work: Work) => withTransaction(work, { settings });
const thenFail = (work: () => Promise<unknown>) => () => work().then(() => Promise.reject(failure));

// A wake and a rollback have short time limits.
beforeEach(() => {
  stopClock();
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

const surroundings: Readonly<Record<string, (work: Work) => Promise<unknown>>> = {
  withTransaction: (work) => outer(work).catch(() => undefined),
  inboxHandler: (work) =>
    handle(inboxHandlerFor(reachableEngine)(type, async (_, tools) => void (await work(tools)))),
  inboxBatchHandler: (work) =>
    handle(inboxBatchHandlerFor(reachableEngine)(type, async (_, tools) => void (await work(tools)))),
  onFailed: (work) =>
    handle(
      inboxHandlerFor(reachableEngine)(
        { ...type, onFailed: async (_, tools) => void (await work(tools)) },
        () => {
          throw new Rejected('no');
        },
      ),
    ),
  sqsConsumer: (work) =>
    sqsConsumerFor(reachableEngine)({ settings }, async (_, tools) => void (await work(tools)))(
      sqsEvent({ messageType: 'cause', payload: 1 }),
    ),
};

describe.each(Object.entries(surroundings))('inside %s', (_, run) => {
  it('a nested call is refused, and nothing commits even if its error is caught', async () => {
    let refusal: unknown;
    await run(async ({ tx }) => {
      await db.effects.write(tx, 'outer');
      refusal = await write('inner').catch((error) => error);
    });
    expect(refusal).toBeInstanceOf(TransactionError);
    expect(String(refusal)).toMatch(REFUSED);
    expect([await db.effects.all(), await db.count('inbox', { state: 2 })]).toEqual([[], 0]);
    expect(await db.count('inbox', { state: 0 }), 'waiting for a retry').toBe(0);
  });

  it('a nested call that is not awaited fails the transaction, and not the process', async () => {
    await run(async ({ tx }) => {
      await db.effects.write(tx, 'outer');
      void write('inner');
    });
    expect([await db.effects.all(), await db.count('inbox', { state: 2 })]).toEqual([[], 0]);
  });

  it("a call with nested: 'separate' commits alone", async () => {
    let first: Promise<unknown> | undefined;
    await run(thenFail(() => (first ??= write('a', { settings, nested: 'separate' }))));
    expect([await db.effects.all(), warnings()]).toEqual([['a'], []]);
  });

  it('a call is not nested after the end', async () => {
    const gate = Promise.withResolvers<void>();
    let late: Promise<unknown> | undefined;
    await run(async () => {
      late = gate.promise.then(() => write('a'));
    });
    gate.resolve();
    await late;
    expect([await db.effects.all(), warnings()]).toEqual([['a'], []]);
  });
});

it('fails the transaction of transactional() for a caught nested call', async () => {
  const handler = middy()
    .use(transactionalFor(reachableEngine)({ settings }))
    .handler(async (_, { relaybox: { tx } }) => {
      await db.effects.write(tx, 'outer');
      await write('inner').catch(() => undefined);
    });
  await expect(handler({}, lambdaContext())).rejects.toThrow(REFUSED);
  expect(await db.effects.all()).toEqual([]);
});

it('is not nested in a transaction on another database or engine', async () => {
  const other = await engine.createDatabase();
  onTestFinished(() => closeConnections().then(() => other.drop()));
  await withTransaction(() => write('a'), { settings: settingsOf(other.url) });
  await withTransactionFor({ ...reachableEngine, name: 'other' })(() => write('b'), { settings });
  expect([await db.effects.all(), warnings()]).toEqual([['a', 'b'], []]);
});

it("commits alone behind transactional() with nested: 'separate'", async () => {
  const handler = middy()
    .use(transactionalFor(reachableEngine)({ settings }))
    .handler(thenFail(() => write('a', { settings, nested: 'separate' })));
  await expect(handler({}, lambdaContext())).rejects.toBe(failure);
  expect(await db.effects.all()).toEqual(['a']);
});

it.each([true, 'join'])('refuses nested: %s', async (nested) => {
  await expect(write('a', { settings, nested: nested as never })).rejects.toThrow(
    /`?nested`? must be.*separate/,
  );
});
