import middy from '@middy/core';
import { afterAll, afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { defineMessages, type NewInboxMessage, NotYet, Rejected } from '../../../../shared/index.ts';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { sqsConsumerFor } from '../../../../shared/lambda/functions/sqs-consumer.ts';
import { transactionalFor } from '../../../../shared/lambda/functions/transactional.ts';
import { withTransactionFor } from '../../../../shared/lambda/functions/with-transaction.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import type { BoundInbox } from '../../../../shared/lambda/transaction/tools.ts';
import { replaceWaker } from '../../../../shared/publish/wake.ts';
import { sqsEvent, testMessage } from '../../../../shared/testing/events.ts';
import { testTools } from '../../../../shared/testing/tools.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { createWaker } from '../../../support/waker.ts';

const db = await engine.createDatabase();
const openInbox =
  engine.name === 'postgres'
    ? (await import('../../../../shared/engines/postgres/index.ts')).postgresInbox
    : (await import('../../../../shared/engines/sqlserver/index.ts')).sqlServerInbox;

const QUEUE = 'http://127.0.0.1:1/paid';
const queues = { RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({ paid: QUEUE }) };
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, ...queues });
const context = { getRemainingTimeInMillis: () => 60_000 };
const withTransaction = withTransactionFor(lambdaEngine);
const webhook: NewInboxMessage = {
  source: 'stripe',
  id: 'evt_1',
  messageType: 'paid',
  payload: { cents: 5 },
};

/** For each wake, how many `paid` messages were committed when it was sent. */
let wakes: Promise<number>[];

beforeEach(async () => {
  vi.stubEnv('POWERTOOLS_LOG_LEVEL', 'SILENT');
  wakes = [];
  replaceWaker(
    QUEUE,
    createWaker(async () => void wakes.push(db.count('inbox', { message_type: 'paid' }))),
  );
  await db.clear();
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await closeConnections();
});
afterAll(async () => {
  replaceWaker(QUEUE, undefined);
  await db.drop();
});

type Work = (inbox: BoundInbox) => Promise<unknown>;

const ways: Readonly<Record<string, (work: Work) => Promise<unknown>>> = {
  withTransaction: (work) => withTransaction(({ inbox }) => work(inbox), { settings }),
  transactional(work) {
    const handler = middy()
      .use(transactionalFor(lambdaEngine)({ settings }))
      .handler(async (_event: unknown, { relaybox }) => void (await work(relaybox.inbox)));
    return handler({}, context as Parameters<typeof handler>[1]);
  },
  async inboxHandler(work) {
    await db.inbox.ingest([inboxRow({ messageType: 'cause' })]);
    const options = { messageType: 'cause', settings };
    await inboxHandlerFor(lambdaEngine)(options, async (_, { inbox }) => void (await work(inbox)))(
      {},
      context,
    );
  },
  async onFailed(work) {
    await db.inbox.ingest([inboxRow({ messageType: 'cause' })]);
    const handler = inboxHandlerFor(lambdaEngine)(
      { messageType: 'cause', settings, onFailed: async (_, { inbox }) => void (await work(inbox)) },
      () => Promise.reject(new Rejected('Never')),
    );
    await handler({}, context);
  },
  sqsConsumer(work) {
    const options = { settings, consumer: 'mail' };
    const handler = sqsConsumerFor(lambdaEngine)(options, async (_, { inbox }) => void (await work(inbox)));
    return handler(sqsEvent(testMessage({ messageType: 'cause', payload: 1 })), context);
  },
};

describe.each(Object.entries(ways))('the inbox of %s', (_, run) => {
  it('stores a message once, and wakes its handler after the commit', async () => {
    const results: unknown[] = [];
    for (let n = 0; n < 3; n++) await run(async (inbox) => results.push(await inbox.add(webhook)));
    expect(results).toEqual([true, false, false].map((added) => ({ id: 'evt_1', added })));
    expect(await Promise.all(wakes)).toEqual([1]);
    const seen: unknown[] = [];
    const handler = inboxHandlerFor(lambdaEngine)({ messageType: 'paid', settings }, (message) => {
      seen.push(message);
    });
    await handler({}, context);
    expect(seen).toMatchObject([webhook]);
  });

  it('delays a job, wakes its handler to plan for it, and moves it in the order of the calls', async () => {
    const job = { ...webhook, delaySeconds: 86_400 };
    await run((inbox) => inbox.add(job));
    expect(await Promise.all(wakes)).toEqual([1]);
    let results: unknown;
    await run(async (inbox) => {
      results = await Promise.all([inbox.cancel(job), inbox.add({ ...job, payload: 2 })]);
    });
    expect(results).toEqual(['cancelled', { id: job.id, added: true }]);
    expect(await db.rows('inbox', { message_type: 'paid' })).toMatchObject([
      { payload: '2', next_attempt_at_utc: expect.any(String) },
    ]);
  });

  it('neither stores nor wakes after an error', async () => {
    const work = vi.fn<Work>(async (inbox) => {
      await inbox.add(webhook);
      throw new Error('Changed my mind');
    });
    await run(work).catch(() => undefined);
    expect(work).toHaveBeenCalled();
    expect(await db.count('inbox', { message_type: 'paid' })).toBe(0);
    expect(wakes).toEqual([]);
  });
});

it("a handler's job keeps its consumer and correlation id, and a loop of jobs ends as Failed", async () => {
  const cause = { consumer: 'billing', messageType: 'job', correlationId: 'c' };
  await db.inbox.ingest([inboxRow({ ...cause, headers: { 'relaybox-hops': '63' } })]);
  const options = { messageType: 'job', consumer: 'billing', settings };
  const handler = inboxHandlerFor(lambdaEngine)(options, async (_, { inbox }) => {
    await inbox.add({ source: 'me', id: crypto.randomUUID(), messageType: 'job', payload: 1 });
  });
  for (let n = 0; n < 3; n++) await handler({}, context);
  const stored = { consumer: 'billing', correlation_id: 'c' };
  expect(await db.rows('inbox')).toMatchObject([2, 2, 3].map((state) => ({ ...stored, state })));
});

it("a handler cancels its own consumer's job", async () => {
  const jobs = ['', 'billing'].map((consumer) => ({ ...webhook, consumer, delaySeconds: 86_400 }));
  await withTransaction(({ inbox }) => inbox.add(jobs), { settings });
  await db.inbox.ingest([inboxRow({ consumer: 'billing', messageType: 'cause' })]);
  const options = { messageType: 'cause', consumer: 'billing', settings };
  await inboxHandlerFor(lambdaEngine)(options, (_, { inbox }) => inbox.cancel(webhook))({}, context);
  expect(await db.rows('inbox', { message_type: 'paid' })).toMatchObject([{ consumer: '' }]);
});

it('a job that waits after NotYet has run, so it cannot be cancelled', async () => {
  await withTransaction(({ inbox }) => inbox.add(webhook), { settings });
  const wait = () => Promise.reject(new NotYet(86_400, { maxTimes: 1 }));
  await inboxHandlerFor(lambdaEngine)({ messageType: 'paid', settings }, wait)({}, context);
  expect(await withTransaction(({ inbox }) => inbox.cancel(webhook), { settings })).toBe('too-late');
  const waiting = { state: 0, retry_count: 0, next_attempt_at_utc: expect.any(String) };
  expect(await db.rows('inbox')).toMatchObject([waiting]);
});

it('testTools has an inbox and a cancel that answer like the real ones', async () => {
  const { inbox, outbox, added, received } = testTools();
  expect(await inbox.add([webhook, webhook])).toMatchObject([{ added: true }, { added: false }]);
  expect(received()).toMatchObject([{ id: 'evt_1', payload: { cents: 5 } }]);
  const message = { destination: 'a', messageType: 'b', payload: 1 };
  const [due, later] = await outbox.add([message, { ...message, delaySeconds: 60 }]);
  const results = await Promise.all([due, later, later].map(({ id }) => outbox.cancel(id)));
  expect(results).toEqual(['too-late', 'cancelled', 'unknown']);
  expect(added()).toMatchObject([{ id: due.id }]);
  const job = { ...webhook, id: 'job', delaySeconds: 60 };
  await inbox.add(job);
  expect(await Promise.all([webhook, job, job].map((one) => inbox.cancel(one)))).toEqual(results);
  expect(received()).toHaveLength(1);
});

describe('in your own transaction', () => {
  async function begin() {
    const transaction = await db.begin();
    onTestFinished(() => transaction.rollback());
    return transaction;
  }

  it.each<[string, object]>([
    ['id', { id: undefined }],
    ['id', { id: 7 }],
    ['id', { id: 'x'.repeat(301) }],
    ['id', { id: 'a\0' }],
    ['source', { source: '' }],
    ['messageType', { messageType: 'relaybox.unreadable' }],
    ['payload', { payload: new Map([[1, 2]]) }],
    ['payload', { payload: 'x'.repeat(9_000_000) }],
    ['headers.relaybox-id', { headers: { 'relaybox-id': 'x' } }],
    ['partitonKey', { partitonKey: 'k' }],
    ['sendAt', { sendAt: '2030-01-01' }],
    ['sendAt', { sendAt: new Date(), partitionKey: 'k' }],
    ['sendAt', { sendAt: new Date(), delaySeconds: 1 }],
    ['delaySeconds', { delaySeconds: -1 }],
    ['delaySeconds', { delaySeconds: 1, partitionKey: 'k' }],
    ['maxRetries', { maxRetries: -1 }],
  ])('refuses a bad %s before it writes anything (%#)', async (field, change) => {
    const { tx, commit } = await begin();
    const list = [
      { ...webhook, id: 'good' },
      { ...webhook, ...change },
    ];
    await expect(openInbox().add(tx, list)).rejects.toMatchObject({ name: 'MessageRefused', field });
    await openInbox().add(tx, webhook);
    await commit();
    expect(await db.rows('inbox')).toMatchObject([{ external_message_id: 'evt_1' }]);
  });

  it('checks a payload against the catalogue, and takes its key from there', async () => {
    const schema = z.object({ order: z.string() });
    const messages = defineMessages({
      paid: { schema, destination: 'a', partitionKey: ({ order }) => order },
    });
    const [{ tx, commit }, inbox] = [await begin(), openInbox({ messages })];
    await expect(inbox.add(tx, webhook as never)).rejects.toMatchObject({ field: 'payload.order' });
    await inbox.add(tx, { ...webhook, messageType: 'paid', payload: { order: 'o1' } });
    await commit();
    expect(await db.rows('keys')).toMatchObject([{ partition_key: 'o1', head_type: 'paid' }]);
  });

  it('leaves no key behind for a duplicate', async () => {
    const { tx, commit } = await begin();
    await openInbox().add(tx, [webhook, { ...webhook, partitionKey: 'k' }]);
    await commit();
    expect(await db.count('keys')).toBe(0);
  });

  it('two lists with the same keys and ids in opposite orders do not deadlock', async () => {
    const list = Array.from({ length: 200 }, (_, n) => ({
      ...webhook,
      id: `e${n}`,
      partitionKey: `k${n % 20}`,
    }));
    const add = async (messages: readonly NewInboxMessage[]) => {
      const { tx, commit } = await begin();
      await openInbox().add(tx, messages);
      await commit();
    };
    await Promise.all([add(list), add(list.toReversed())]);
    expect(await db.count('inbox')).toBe(200);
  });

  it('a race with ingest for the same messages and keys stores each once, and fails neither', async () => {
    for (let n = 0; n < 20; n++) {
      const [id, partitionKey] = [`e${n}`, n % 2 ? `k${n}` : null];
      const { tx, commit } = await begin();
      const [{ added }, [ingested]] = await Promise.all([
        openInbox()
          .add(tx, { ...webhook, id, ...(partitionKey && { partitionKey }) })
          .then((result) => commit().then(() => result)),
        db.inbox.ingest([
          inboxRow({
            source: webhook.source,
            messageType: webhook.messageType,
            externalMessageId: id,
            partitionKey,
          }),
        ]),
      ]);
      expect(added).toBe(!ingested?.added);
    }
    expect([await db.count('inbox'), await db.count('keys')]).toEqual([20, 10]);
  });

  it.each([
    [[], 1],
    [['paid'], 1],
    [['other'], 0],
  ])('wake(%j) sends %i wake', async (types, count) => {
    vi.stubEnv('RELAYBOX_INBOX_WAKE_QUEUE_URLS', queues.RELAYBOX_INBOX_WAKE_QUEUE_URLS);
    await openInbox().wake(...types);
    expect(await Promise.all(wakes)).toHaveLength(count);
  });
});
